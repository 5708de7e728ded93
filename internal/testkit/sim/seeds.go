package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"
)

// Flags of the tests that run seeds.
var (
	seeds  = flag.Int("seeds", 0, "run this many consecutive seeds instead of the test's fixed list")
	first  = flag.Uint64("first", 1, "the first of the consecutive seeds")
	seed   = flag.String("seed", "", "run only these seeds, separated by commas")
	show   = flag.Bool("print", false, "print the whole trace")
	detail = flag.Bool("detail", false, "have the clients' requests in the trace")
)

// lastLines is how much of the trace a failure shows.
const lastLines = 40

// The seeds that run when no flag names others. They are fixed, so that a result depends on the code only, and chosen by the planted
// mutations that they kill: see docs/internals/simulation-replicas.md.
var (
	// ClusterSeeds are for the simulation's own clients.
	ClusterSeeds = []uint64{1, 5, 40, 17, 29, 101, 23, 61, 111}
	// SlowClusterSeeds run in addition with WHIPPET_SLOW=1. They have killed mutations of earlier versions.
	SlowClusterSeeds = []uint64{8, 130, 231, 118, 24, 108, 9, 26, 20, 16}
	// ClientSeeds are for the lanes and routes of the package client.
	ClientSeeds = []uint64{6, 3, 71, 11, 69, 1}
)

// Seeds runs a cluster for each of the fixed seeds, or for those that the flags name. With -short or under the race detector, which
// finds nothing on one goroutine, only the first of the fixed seeds runs. For senders see Run.
func Seeds(t *testing.T, fixed []uint64, senders func(*Port) Sender) {
	build, _ := debug.ReadBuildInfo()
	if testing.Short() || build != nil && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		fixed = fixed[:1]
	}
	each(t, fixed, func(t *testing.T, seed uint64, detail bool) *Result { return run(t, seed, detail, senders) })
}

// Each runs something under n consecutive seeds, or under those that the flags name. A failure names its seed, which repeats it.
func Each(t *testing.T, from uint64, n int, run func(t *testing.T, seed uint64, detail bool) *Result) {
	each(t, consecutive(from, n), run)
}

func consecutive(from uint64, n int) (list []uint64) {
	for i := range n {
		list = append(list, from+uint64(i))
	}
	return list
}

// chooseSeeds returns the seeds that the flags name, or else the fixed ones.
func chooseSeeds(t *testing.T, fixed []uint64) (list []uint64) {
	switch {
	case *seed != "":
		for text := range strings.SplitSeq(*seed, ",") {
			s, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				t.Fatalf("-seed: %v", err)
			}
			list = append(list, s)
		}
		return list
	case *seeds > 0:
		return consecutive(*first, *seeds)
	case *first != 1:
		return consecutive(*first, len(fixed))
	}
	return fixed
}

func each(t *testing.T, fixed []uint64, run func(t *testing.T, seed uint64, detail bool) *Result) {
	dir := packageDir(t)
	for _, s := range chooseSeeds(t, fixed) {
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

// packageDir is the directory of the running test, relative to the module.
func packageDir(t *testing.T) string {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for root := here; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			dir, _ := filepath.Rel(root, here)
			return filepath.ToSlash(dir)
		}
	}
	return "."
}
