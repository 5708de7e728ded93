package mutation

import (
	"cmp"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	plantFlag = flag.Bool("plant", false, "plant the bugs, and run the simulation with them")
	bugsFlag  = flag.String("bugs", "", "the bugs to plant, separated by commas (default: all)")
	outFlag   = flag.String("out", "", "the directory that keeps the mutated binary, and the plans and traces of failures")
)

const (
	root       = "../../.."
	simulation = ".."
)

// TestEditsMatchTheSource fails when a change to the product has to be followed in the table of bugs.
func TestEditsMatchTheSource(t *testing.T) {
	if _, err := PlantAll(root); err != nil {
		t.Fatal(err)
	}
}

func TestUnknownBugIsRefused(t *testing.T) {
	if _, err := PlantAll(root, "old-volume", "misspelled"); err == nil || !strings.Contains(err.Error(), "misspelled") {
		t.Errorf("got %v, want an error that names the bug", err)
	}
}

func chosenBugs() (names []string) {
	if *bugsFlag != "" {
		return strings.Split(*bugsFlag, ",")
	}
	for _, b := range all() {
		names = append(names, b.name)
	}
	return names
}

func plantChosen(t *testing.T) Overlay {
	if !*plantFlag {
		t.Skip("run by make sim-mutations")
	}
	overlay, err := PlantAll(root, chosenBugs()...)
	if err != nil {
		t.Fatal(err)
	}
	return overlay
}

// buildMutated returns the simulation's test binary with all bugs.
func buildMutated(t *testing.T) string {
	overlay := plantChosen(t)
	dir, err := filepath.Abs(cmp.Or(*outFlag, t.TempDir()))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	binary, err := overlay.BuildReplayable(t.Context(), dir, simulation)
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// verdict is the result of a run with some bugs.
type verdict struct {
	violation string   // "" = the run has passed
	replay    string   // the command that repeats a failure
	reached   []string // the bugs whose condition was evaluated; the others have had no effect
}

// runSlots limits the simulations that run at a time.
var runSlots = make(chan struct{}, ParallelRuns())

// simulate runs the binary with some bugs. A failure's plan and trace are saved beside it, under the run's name.
func simulate(t *testing.T, binary string, bugs []string, runName string, flags ...string) (v verdict) {
	dir := cmp.Or(strings.Join(bugs, ","), "without-bugs")
	if len(bugs) > 1 {
		dir = "several-bugs"
	}
	dir = filepath.Join(filepath.Dir(binary), dir)
	traceFile, reachedFile := filepath.Join(dir, runName+".log"), filepath.Join(t.TempDir(), "reached")
	if err := cmp.Or(os.MkdirAll(dir, 0o755), os.RemoveAll(traceFile), os.WriteFile(reachedFile, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(t.Context(), binary, append(flags, "-test.run", "^TestSimulated", "-out", dir)...)
	run.Dir, run.Env = simulation, append(os.Environ(), PlantedVariable+"="+strings.Join(bugs, ","), reachedVariable+"="+reachedFile)
	runSlots <- struct{}{}
	out, exit := run.CombinedOutput()
	<-runSlots
	reached, err := os.ReadFile(reachedFile)
	if err != nil {
		t.Fatal(err)
	}
	if v.reached = slices.Compact(slices.Sorted(strings.FieldsSeq(string(reached)))); exit == nil {
		return v
	}
	trace, err := os.ReadFile(traceFile)
	if err != nil {
		t.Fatalf("%s ends with %v, but names no violation: %v\n%s", runName, exit, err, out)
	}
	v.violation, _, _ = strings.Cut(string(trace), "\n")
	v.replay = string(replayLine.Find(trace))
	return v
}

var replayLine = regexp.MustCompile(`(?m)^.*go run \./test/simulation/replay .*`)
