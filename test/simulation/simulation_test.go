package simulation

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/virtualtime"
)

var (
	seedFlag     = flag.Uint64("seed", 0, "run this seed")
	seedsFlag    = flag.Int("seeds", 0, "run this many consecutive seeds")
	firstFlag    = flag.Uint64("first", 1, "the first of the consecutive seeds")
	queuesFlag   = flag.Bool("queues", false, "skip the seeds whose plans have no queue")
	mirrorsFlag  = flag.Bool("mirrors", false, "skip the seeds whose plans have no mirror")
	tieredFlag   = flag.Bool("tiered", false, "skip the seeds whose plans have no tiered storage")
	planFlag     = flag.String("plan", "", "run the plan in this file")
	shrinkFlag   = flag.Bool("shrink", false, "shrink a plan that fails")
	triesFlag    = flag.Int("tries", 5, "with -shrink, how often a plan runs before it counts as passing")
	outFlag      = flag.String("out", os.TempDir(), "the directory for the plans and traces of failures")
	printFlag    = flag.Bool("print", false, "print the trace")
	detailFlag   = flag.Bool("detail", false, "add the nodes' informational logs and the clients' errors to the trace")
	coverageFlag = flag.Bool("coverage", false, "print the coverage conditions, and fail if one never occurred")
	countsFlag   = flag.String("counts", "", "the directory in which processes save their coverage counts, for TestSavedCoverage")
)

func seedsChosen() bool { return *seedFlag != 0 || *seedsFlag > 0 }

// gateSeeds run when no flag names others. Each costs about two CPU seconds; other seeds cost up to ten times as much.
var gateSeeds = []uint64{7001, 7009, 7021, 7038, 2741, 69}

// TestSimulatedSeeds runs the plans of seeds.
func TestSimulatedSeeds(t *testing.T) {
	seeds := gateSeeds
	switch {
	case *planFlag != "":
		t.Skip("-plan is set")
	case *seedFlag != 0:
		seeds = []uint64{*seedFlag}
	case *seedsFlag > 0:
		seeds = nil
		for i := range *seedsFlag {
			seeds = append(seeds, *firstFlag+uint64(i))
		}
	case testing.Short():
		seeds = seeds[:1]
	}
	coverage := Coverage{}
	if *countsFlag != "" {
		defer func() {
			if err := coverage.Save(*countsFlag, fmt.Sprint(seeds[0])); err != nil {
				t.Error(err)
			}
		}()
	}
	for _, seed := range seeds {
		if *mirrorsFlag && Generate(seed).Mirror == nil || *tieredFlag && Generate(seed).Tiering == nil {
			continue
		}
		if *queuesFlag && Generate(seed).Queue == nil {
			continue
		}
		var result Result
		t.Run(fmt.Sprint(seed), func(t *testing.T) { result = check(t, fmt.Sprint("seed-", seed), Generate(seed)) })
		if coverage.Add(result.Coverage); result.Stuck {
			t.Fatalf("the seeds after %d need a new process", seed)
		}
	}
	if *coverageFlag {
		reportCoverage(t, coverage)
	}
}

func reportCoverage(t *testing.T, coverage Coverage) {
	t.Logf("runs in which each condition occurred:\n%v", coverage)
	if missing := coverage.Missing(); len(missing) > 0 && *coverageFlag {
		t.Errorf("conditions that never occurred: %q", missing)
	}
}

// TestSavedCoverage adds up the counts of several processes.
func TestSavedCoverage(t *testing.T) {
	if *countsFlag == "" || seedsChosen() {
		t.Skip("it needs -counts, and no seeds")
	}
	coverage, err := LoadCoverage(*countsFlag)
	if err != nil {
		t.Fatal(err)
	}
	reportCoverage(t, coverage)
}

// TestPlanOnTheRealClock is the only run that the race detector sees.
func TestPlanOnTheRealClock(t *testing.T) {
	if seedsChosen() || *planFlag != "" {
		t.Skip("-seed, -seeds or -plan is set")
	}
	plan, err := LoadPlan("testdata/real-clock.json")
	if err != nil {
		t.Fatal(err)
	}
	report(t, "real-clock", plan, RunOnRealClock(plan, *detailFlag))
}

// TestSimulatedPlans runs the saved plans, each of which once showed a bug.
func TestSimulatedPlans(t *testing.T) {
	files, _ := filepath.Glob("testdata/plans/*.json")
	if *planFlag != "" {
		files = []string{*planFlag}
	} else if seedsChosen() || testing.Short() {
		t.Skip("-seed, -seeds or -short is set")
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		t.Run(name, func(t *testing.T) {
			plan, err := LoadPlan(file)
			if err != nil {
				t.Fatal(err)
			}
			check(t, name, plan)
		})
	}
}

// check runs a plan, and shrinks it if the flags ask for that.
func check(t *testing.T, name string, plan Plan) Result {
	requireSuitableBuild(t)
	result := Run(t, plan, *detailFlag)
	for try := 1; *shrinkFlag && try < *triesFlag && result.Violation == nil; try++ {
		result = Run(t, plan, *detailFlag)
	}
	if *shrinkFlag && result.Violation != nil && !result.Stuck {
		name = strings.TrimSuffix(name, "-shrunk") + "-shrunk"
		plan = Shrink(plan, func(smaller Plan) bool {
			for range *triesFlag {
				if r := Run(t, smaller, *detailFlag); r.Violation != nil && r.Violation.Invariant == result.Violation.Invariant {
					result = r
					return true
				}
			}
			return false
		})
	}
	report(t, name, plan, result)
	return result
}

// report fails the test if a run has violated an invariant, and saves its plan and its trace.
func report(t *testing.T, name string, plan Plan, result Result) {
	trace := strings.Join(result.Trace, "\n") + "\n"
	if *printFlag {
		fmt.Print(plan, trace)
	}
	if result.Violation != nil {
		file := filepath.Join(*outFlag, name)
		t.Errorf("%v\n%vtrace: %s.log\nrepeat: go test -tags synctests ./test/simulation -plan %[3]s.json", result.Violation, plan, file)
		if err := plan.Save(file + ".json"); err != nil {
			t.Error(err)
		}
		if err := os.WriteFile(file+".log", []byte(result.Violation.String()+"\n"+trace), 0o644); err != nil {
			t.Error(err)
		}
	}
}

func requireSuitableBuild(t *testing.T) {
	virtualtime.Require(t)
	build, _ := debug.ReadBuildInfo()
	// Without the tag, franz-go stops the virtual time by holding mutexes across requests.
	isTag := func(s debug.BuildSetting) bool { return s.Key == "-tags" && strings.Contains(s.Value, "synctests") }
	if !slices.ContainsFunc(build.Settings, isTag) {
		if seedsChosen() || *planFlag != "" {
			t.Fatal("the simulation needs -tags synctests")
		}
		t.Skip("the simulation needs -tags synctests")
	}
}

func TestPlansSurviveSaving(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plan.json")
	for seed := range uint64(100) {
		want := Generate(seed)
		if err := want.Save(file); err != nil {
			t.Fatal(err)
		}
		if got, err := LoadPlan(file); err != nil || got.String() != want.String() {
			t.Fatalf("seed %d: got %v, %v; want %v", seed, got, err, want)
		}
	}
}

func TestShrinkKeepsOnlyTheCause(t *testing.T) {
	plan := Generate(1)
	cause := plan.Steps[1]
	got := Shrink(plan, func(p Plan) bool { return slices.Contains(p.Steps, cause) })
	if len(got.Steps) != 1 || len(got.Workloads) != 0 || len(got.Topics) != 1 || got.Outage != nil {
		t.Errorf("shrunk to %v", got)
	}
}
