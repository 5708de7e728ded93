package sim

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/zeebo/xxh3"
)

// Flags of the tests that run seeds.
var (
	seeds  = flag.Int("seeds", 0, "how many seeds to run; 0 = as many as the test has")
	first  = flag.Uint64("first", 0, "the first of them; 0 = that of the test")
	seed   = flag.Uint64("seed", 0, "run this one only")
	show   = flag.Bool("print", false, "print the whole trace")
	detail = flag.Bool("detail", false, "have the clients' requests in the trace")
)

// lastLines is how much of the trace a failure shows.
const lastLines = 40

// Seeds runs clusters: n of them when no flag says how many, and one with -short or under the race detector, which finds
// nothing on one goroutine. For senders see Run.
func Seeds(t *testing.T, n int, senders func(*Port) Sender) {
	build, _ := debug.ReadBuildInfo()
	if testing.Short() || build != nil && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		n = 1
	}
	root, _ := module(t)
	Each(t, fromSources(t, root), n, func(t *testing.T, seed uint64, detail bool) *Result { return run(t, seed, detail, senders) })
}

// Each runs something under n seeds, or under those that the flags name. A failure names its seed, which repeats it.
func Each(t *testing.T, from uint64, n int, run func(t *testing.T, seed uint64, detail bool) *Result) {
	_, dir := module(t)
	if *seed != 0 {
		from, n = *seed, 1
	} else {
		from, n = cmp.Or(*first, from), cmp.Or(*seeds, n)
	}
	for s := from; s < from+uint64(n); s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			r := run(t, s, *detail)
			t.Log(r)
			if *show {
				fmt.Println(strings.Join(r.Trace, "\n"))
			}
			if r.Failure != "" {
				t.Errorf("%s\nThe last lines of the trace, for all of it: go test ./%s -run %s -seed %d -print\n%s", r.Failure, dir,
					strings.Split(t.Name(), "/")[0], s, strings.Join(r.Trace[max(0, len(r.Trace)-lastLines):], "\n"))
			}
		})
	}
}

func run(t *testing.T, seed uint64, detail bool, senders func(*Port) Sender) *Result {
	cryptotest.SetGlobalRandom(t, seed)
	// A run has one goroutine: when that waits, it does for ever, and the rest of a night would be lost without a word.
	defer time.AfterFunc(10*time.Minute, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("seed %d does not end", seed))
	}).Stop()
	return Run(seed, detail, senders)
}

// module is the directory of the module, and that of the test in it.
func module(t *testing.T) (root, dir string) {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for root = here; ; root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			dir, _ = filepath.Rel(root, here)
			return root, filepath.ToSlash(dir)
		}
	}
}

// fromSources is another seed for each state of the sources, and the same one for everybody who has that state: what ran on
// a developer's machine is what runs before a change lands.
func fromSources(t *testing.T, root string) uint64 {
	var sum xxh3.Hasher
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		b, err := os.ReadFile(path)
		_, _ = sum.Write(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum.Sum64() >> 20
}
