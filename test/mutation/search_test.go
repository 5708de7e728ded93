package mutation

import (
	"cmp"
	"flag"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	plantFlag = flag.Bool("plant", false, "plant each bug, and run seeds of the simulation until one finds it")
	seedsFlag = flag.Uint64("seeds", 500, "within how many seeds a bug must be found")
	firstFlag = flag.Uint64("first", 0, "the first of the consecutive seeds (default: a fresh one)")
	outFlag   = flag.String("out", "", "the directory that keeps the mutated binary, and the plans and traces of failures")
)

const (
	root       = "../.."
	simulation = "../simulation"
	// selector is the environment variable with the names of the bugs that are active in the mutated binary, separated by commas.
	selector = "WHIPPET_PLANTED"
	// controlSchedules is under how many schedules a failing seed must pass without the bug, whose absence changes the interleaving.
	controlSchedules = 3
)

// bug is a set of edits. All bugs are compiled into one binary, so an edit must change nothing unless the condition `planted` holds.
type bug struct {
	name  string
	edits []edit
}

// edit replaces text that occurs once in a file, whose path is relative to the module.
type edit struct{ file, old, new string }

// after returns an edit that inserts lines after the given text, which ends a line.
func after(file, anchor, lines string) edit {
	return edit{file, anchor + "\n", anchor + "\n" + lines + "\n"}
}

// before returns an edit that inserts lines before the given text, which begins a line.
func before(file, anchor, lines string) edit {
	return edit{file, "\t" + anchor, lines + "\n\t" + anchor}
}

func all() []bug { return slices.Concat(knownBugs, mistakes) }

var condition = regexp.MustCompile(`\bplanted\b`)

const selectorSource = `package %s

import (
	"os"
	"slices"
	"strings"
)

var plantedBugs = strings.Split(os.Getenv(%q), ",")

func isPlanted(name string) bool { return slices.Contains(plantedBugs, name) }
`

// plantAll returns the source with all bugs, and with the function that selects them in each package.
func plantAll(t *testing.T) Overlay {
	overlay := Overlay{}
	for _, b := range all() {
		for _, e := range b.edits {
			file, err := filepath.Abs(filepath.Join(root, e.file))
			if err == nil {
				err = overlay.Replace(file, e.old, condition.ReplaceAllLiteralString(e.new, fmt.Sprintf("isPlanted(%q)", b.name)))
			}
			if err != nil {
				t.Fatalf("%s: %v", b.name, err)
			}
			if !condition.MatchString(e.new) {
				t.Fatalf("%s: an edit of %s does not depend on the condition `planted`", b.name, e.file)
			}
			parsed, err := parser.ParseFile(token.NewFileSet(), file, overlay[file], parser.SkipObjectResolution)
			if err != nil {
				t.Fatalf("%s: %v", b.name, err)
			}
			overlay[filepath.Join(filepath.Dir(file), "planted.go")] = fmt.Sprintf(selectorSource, parsed.Name, selector)
		}
	}
	return overlay
}

// TestEditsMatchTheSource fails when a change to the product has to be followed in the table of bugs.
func TestEditsMatchTheSource(t *testing.T) { plantAll(t) }

// buildMutated returns the simulation's test binary with all bugs.
func buildMutated(t *testing.T) string {
	if !*plantFlag {
		t.Skip("run by make sim-mutations")
	}
	dir, err := filepath.Abs(cmp.Or(*outFlag, t.TempDir()))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	binary, err := plantAll(t).BuildReplayable(t.Context(), dir, simulation)
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// TestSimulationFindsMutations activates one bug at a time, and runs seeds until one fails that passes without it.
func TestSimulationFindsMutations(t *testing.T) {
	binary := buildMutated(t)
	first := cmp.Or(*firstFlag, uint64(time.Now().UnixMilli()))
	for _, b := range all() {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			for seed := first; seed < first+*seedsFlag; seed++ {
				violation := runSeed(t, binary, b.name, seed, 1)
				if violation == "" {
					continue
				}
				if own := runSeed(t, binary, "", seed, controlSchedules); own != "" {
					t.Logf("seed %d does not count, because it also fails without the bug: %s", seed, own)
					continue
				}
				t.Logf("%s: found after %d seeds, by seed %d: %s", b.name, seed-first+1, seed, violation)
				return
			}
			if slices.Contains(rareBugs, b.name) {
				t.Skipf("%s: not found in %d seeds from %d on, which is a known gap", b.name, *seedsFlag, first)
			}
			t.Errorf("%s: not found in %d seeds from %d on", b.name, *seedsFlag, first)
		})
	}
}

func runSeed(t *testing.T, binary, bugName string, seed uint64, schedules int) (violation string) {
	return simulate(t, binary, bugName, fmt.Sprint("seed-", seed),
		"-test.run", "^TestSimulatedSeeds$", "-seed", fmt.Sprint(seed), "-schedules", fmt.Sprint(schedules))
}

// runSlots limits the simulations that run at a time.
var runSlots = make(chan struct{}, ParallelRuns())

// simulate returns what a run violates with a bug, or "". A failure's plan and trace are saved beside the binary, under the run's name.
func simulate(t *testing.T, binary, bugName, runName string, flags ...string) (violation string) {
	dir := filepath.Join(filepath.Dir(binary), cmp.Or(bugName, "without-bugs"))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(t.Context(), binary, append(flags, "-out", dir)...)
	run.Dir, run.Env = simulation, append(os.Environ(), selector+"="+bugName)
	runSlots <- struct{}{}
	out, err := run.CombinedOutput()
	<-runSlots
	if err == nil {
		return ""
	}
	trace, readErr := os.ReadFile(filepath.Join(dir, runName+".log"))
	if readErr != nil {
		t.Fatalf("%s ends with %v, but names no violation: %v\n%s", runName, err, readErr, out)
	}
	violation, _, _ = strings.Cut(string(trace), "\n")
	return violation
}
