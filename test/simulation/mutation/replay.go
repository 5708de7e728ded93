package mutation

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// replayRelease is the release of Go whose runtime the edits match.
const replayRelease = "go1.27"

// mapsPackage has the hash functions. It is relative to the runtime's directory, like the files of all edits.
const mapsPackage = "../internal/runtime/maps/"

//go:embed testdata/replay.go
var replaySource string

// runtimeEdits make a synctest bubble run the same way every time. In a replacement, @ stands for the text that was found.
// No edit adds a line, so stack traces match the installed source.
var runtimeEdits = []struct{ file, old, new string }{
	{"proc.go", "\tgoenvs()", "@; replayInit()"},

	// One stream decides map order, math/rand, select, and the order of timers that are due together.
	{"rand.go", "globalRand.state.Init(*seed)", "clear(seed[:]); @"},
	{"rand.go", "func rand() uint64 {", "@ if replaying(getg()) { return replayRand() }"},
	{"select.go", "cheaprandn(uint32(norder + 1))", "uint32(rand() % uint64(norder+1))"},
	{"time.go", "t.rand = cheaprand()", "t.rand = uint32(rand())"},

	// The same stream picks the next goroutine.
	{"proc.go", "func runqput(pp *p, gp *g, next bool) {", "@ if replaying(gp) { replayEnqueue(gp); return }"},
	{"proc.go", "pp.schedtick%61 == 0", "!replay.active && @"},
	{"proc.go", "// global runq\n", "if replay.active && !sched.runq.empty() { return replayDequeue(), false, false } @"},

	// Nothing depends on real time: preemption, a mutex's starvation mode, or a collection that the program forces.
	{"proc.go", "func retake(now int64) uint32 {", "@ if replay.active { return 0 }"},
	{"sema.go", "func internal_sync_nanotime() int64 {", "@ if gp := getg(); replaying(gp) { return gp.bubble.now }"},
	{"mgc.go", "func GC() {", "@ if replay.active { return }"},

	// Nothing depends on addresses. Only the portable hash function is written in Go.
	{mapsPackage + "runtime_alg.go", "// Install AES hash algorithms", "if true { return } @"},
	{mapsPackage + "runtime_hash64.go", "func memHash64Fallback(k uint64, seed uintptr) uintptr {",
		"var ReplayKey func(uintptr) uintptr; @ if ReplayKey != nil { k = uint64(ReplayKey(uintptr(k))) }"},
	{"chan.go", "\tlock mutex", "@; replayOrdinal uintptr"},
	{"select.go", "func (c *hchan) sortkey() uintptr {", "@ if replay.active { return replayChannelKey(c) }"},

	// Virtual time advances while a goroutine waits for a mutex.
	{"runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
		"@ waitReasonSyncMutexLock: true, waitReasonSyncRWMutexLock: true, waitReasonSyncRWMutexRLock: true,"},

	// Without the collector every allocation touches new memory, and huge pages save most of the page faults.
	{"mem_linux.go", "if debug.disablethp != 0 {", "sysHugePageOS(v, n); @"},
}

// BuildReplayable is [Overlay.Build] with a deterministic runtime, whose edits it adds to the overlay. The binary has the tags synctests
// and replay. It is for the simulation only: its hash seeds are fixed.
func (o Overlay) BuildReplayable(ctx context.Context, dir, pkg string) (binary string, err error) {
	installed, err := findToolchain(ctx)
	if err != nil {
		return "", err
	}
	root, err := installed.editableRoot(dir)
	if err != nil {
		return "", fmt.Errorf("copy the toolchain out of the module cache: %w", err)
	}
	if err := o.editRuntime(root); err != nil {
		return "", fmt.Errorf("the runtime edits for exact replay are written for %s, and do not match %s: %w",
			replayRelease, installed.version, err)
	}
	compile := exec.CommandContext(ctx, filepath.Join(root, "bin", "go"))
	compile.Env = append(os.Environ(), "GOROOT="+root, "GOTOOLCHAIN=local", "CGO_ENABLED=0")
	return o.build(compile, dir, pkg, "-trimpath", "-tags", "synctests,replay")
}

func (o Overlay) editRuntime(root string) error {
	dir := filepath.Join(root, "src", "runtime")
	o[filepath.Join(dir, "whippet_replay.go")] = replaySource
	for _, e := range runtimeEdits {
		if err := o.Replace(filepath.Join(dir, e.file), e.old, strings.ReplaceAll(e.new, "@", e.old)); err != nil {
			return err
		}
	}
	return nil
}

type toolchain struct{ root, version, moduleCache string }

func findToolchain(ctx context.Context) (toolchain, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOROOT", "GOVERSION", "GOMODCACHE").Output()
	if err != nil {
		return toolchain{}, fmt.Errorf("go env: %w", err)
	}
	values := strings.Split(string(out), "\n")
	return toolchain{values[0], values[1], values[2]}, nil
}

// editableRoot returns a GOROOT that accepts an overlay. Go refuses one for a toolchain in the module cache, so that is copied to dir.
func (t toolchain) editableRoot(dir string) (string, error) {
	if !strings.HasPrefix(t.root, t.moduleCache+string(filepath.Separator)) {
		return t.root, nil
	}
	root := filepath.Join(dir, "_"+t.version) // the pattern ./... skips a name with an underscore
	if _, err := os.Stat(root); err == nil {
		return root, nil
	}
	partial, err := os.MkdirTemp(dir, "_partial")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(partial)
	if err := os.CopyFS(partial, os.DirFS(t.root)); err != nil {
		return "", err
	}
	return root, os.Rename(partial, root)
}
