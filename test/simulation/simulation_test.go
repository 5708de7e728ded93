package simulation

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/test/simulation/model"
)

var (
	seedFlag     = flag.Uint64("seed", 0, "run this seed")
	seedsFlag    = flag.Int("seeds", 0, "run this many consecutive seeds")
	firstFlag    = flag.Uint64("first", 1, "the first of the consecutive seeds")
	queuesFlag   = flag.Bool("queues", false, "skip the seeds whose plans have no queue")
	delaysFlag   = flag.Bool("delays", false, "skip the seeds whose plans have no queue with delays")
	mirrorsFlag  = flag.Bool("mirrors", false, "skip the seeds whose plans have no mirror")
	tieredFlag   = flag.Bool("tiered", false, "skip the seeds whose plans have no tiered storage")
	schemasFlag  = flag.Bool("schemas", false, "skip the seeds whose plans have no schema registry")
	rowsFlag     = flag.String("rows", "", "skip the seeds whose plans have a step of none of these rows, which commas separate")
	defaultsFlag = flag.Bool("defaults", false, "skip the seeds whose plans have no group and queue with default settings")
	beyondFlag   = flag.Bool("beyond", false, "skip the seeds whose plans stay within the guarantees")
	planFlag     = flag.String("plan", "", "run the plan in this file")
	shrinkFlag   = flag.Bool("shrink", false, "shrink a plan that fails")
	outFlag      = flag.String("out", os.TempDir(), "the directory for the plans and traces of failures")
	printFlag    = flag.Bool("print", false, "print the trace")
	detailFlag   = flag.Bool("detail", false, "add the nodes' informational logs and the clients' errors to the trace")
	coverageFlag = flag.Bool("coverage", false, "print the coverage conditions; from 500 seeds on, fail if one never occurred")

	scheduleFlag  = flag.Int("schedule", 1, "with test/simulation/replay, the first schedule, which selects an interleaving of the goroutines")
	schedulesFlag = flag.Int("schedules", 0, "how many schedules a plan must pass (default: 1, or 5 with -shrink)")
	twiceFlag     = flag.Bool("twice", false, "with test/simulation/replay, repeat each run, and fail if the traces differ")
)

// With fewer seeds than this, a rare coverage condition may be missing by chance.
const seedsForCoverage = 500

func seedsChosen() bool { return *seedFlag != 0 || *seedsFlag > 0 }

// gateSeeds run when no flag names others. Each costs about two CPU seconds; other seeds cost up to ten times as much.
var gateSeeds = []uint64{7001, 7009, 7021, 7038, 2741, 69}

func hasRow(plan Plan, rows string) bool {
	return slices.ContainsFunc(plan.Steps, func(s Step) bool { return slices.Contains(strings.Split(rows, ","), s.Row) })
}

func hasDefaultReaders(plan Plan) bool {
	return slices.ContainsFunc(plan.Workloads, func(w Workload) bool { return w.Row == defaultWorkloads[0].name })
}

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
	seeds = slices.DeleteFunc(slices.Clone(seeds), func(seed uint64) bool {
		plan := Generate(seed)
		return *mirrorsFlag && plan.Mirror == nil || *tieredFlag && plan.Tiering == nil || *queuesFlag && plan.Queue == nil ||
			*delaysFlag && (plan.Queue == nil || !plan.Queue.Delays) || *defaultsFlag && !hasDefaultReaders(plan) ||
			*schemasFlag && !plan.usesRegistry() || *beyondFlag && plan.WithinGuarantees || *rowsFlag != "" && !hasRow(plan, *rowsFlag)
	})
	var mu sync.Mutex
	var statistics Statistics
	coverage, passed := Coverage{}, 0
	forEach(seeds, func(seed uint64) {
		var result Result
		ok := t.Run(fmt.Sprint(seed), func(t *testing.T) { result = check(t, fmt.Sprint("seed-", seed), Generate(seed)) })
		if result.Stuck {
			t.Fatalf("the seeds after %d need a new process", seed)
		}
		mu.Lock()
		defer mu.Unlock()
		statistics.Add(Generate(seed), result)
		if coverage.Add(result.Coverage); ok {
			passed++
		}
	})
	if *coverageFlag {
		fmt.Printf("runs in which each condition occurred:\n%v", coverage)
		if missing := coverage.Missing(); len(missing) > 0 && len(seeds) >= seedsForCoverage {
			t.Errorf("conditions that never occurred: %q", missing)
		}
	}
	if *seedsFlag > 0 {
		fmt.Printf("%v%d of %d seeds from %d on passed\n", &statistics, passed, len(seeds), *firstFlag)
	}
}

// TestPlanOnTheRealClock is the only run that the gate's race detector sees.
func TestPlanOnTheRealClock(t *testing.T) {
	if seedsChosen() || *planFlag != "" {
		t.Skip("-seed, -seeds or -plan is set")
	}
	plan, err := LoadPlan("testdata/real-clock.json")
	if err != nil {
		t.Fatal(err)
	}
	report(t, "real-clock", plan, outcome{Result: RunOnRealClock(plan, *detailFlag)})
}

// TestSeedsUnderTheRaceDetector fails on data races and panics. Other violations may come from the machine's speed, and only end a run.
func TestSeedsUnderTheRaceDetector(t *testing.T) {
	if !testrace.Enabled || testing.Short() {
		t.Skip("needs -race, and a minute for each seed")
	}
	first, effects := testseed.Get(t), 0
	for i := range uint64(10) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			plan := Generate(first + i)
			result := ExerciseOnRealClock(plan, *detailFlag)
			effects += len(result.Effects)
			if v := result.Violation; v != nil && v.Invariant != model.NoPanic {
				t.Log("ended early: ", v)
				return
			}
			report(t, fmt.Sprint("real-clock-", first+i), plan, outcome{Result: result})
		})
	}
	if effects == 0 {
		t.Error("no step took effect")
	}
}

// TestSimulatedPlans runs the saved plans, each of which once showed a bug.
func TestSimulatedPlans(t *testing.T) {
	files, _ := filepath.Glob("testdata/plans/*.json")
	if *planFlag != "" {
		files = []string{*planFlag}
	} else if seedsChosen() || testing.Short() {
		t.Skip("-seed, -seeds or -short is set")
	}
	forEach(files, func(file string) {
		name := strings.TrimSuffix(filepath.Base(file), ".json")
		t.Run(name, func(t *testing.T) {
			plan, err := LoadPlan(file)
			if err != nil {
				t.Fatal(err)
			}
			if plan.needsReplay() && !replayable {
				t.Skip("the plan needs the deterministic runtime: go run ./test/simulation/replay")
			}
			check(t, name, plan)
		})
	})
}

// check runs a plan, and shrinks it if the flags ask for that.
func check(t *testing.T, name string, plan Plan) Result {
	requireSuitableBuild(t)
	result, _ := trySchedules(t, plan, func(*model.Violation) bool { return true })
	if *shrinkFlag && result.Violation != nil && !result.Stuck {
		name = strings.TrimSuffix(name, "-shrunk") + "-shrunk"
		plan = Shrink(plan, func(smaller Plan) bool {
			r, failed := trySchedules(t, smaller, func(v *model.Violation) bool { return v.Invariant == result.Violation.Invariant })
			if failed {
				result = r
			}
			return failed
		})
	}
	report(t, name, plan, result)
	var statistics Statistics
	statistics.Add(plan, result.Result)
	fmt.Printf("%s: %s\n", name, statistics.Summary())
	return result.Result
}

// trySchedules runs a plan until a schedule has a wanted violation, and returns the last run.
func trySchedules(t *testing.T, plan Plan, wanted func(*model.Violation) bool) (last outcome, failed bool) {
	schedules := 1
	if *shrinkFlag {
		schedules = 5 // any change to a plan changes its interleaving
	}
	for i := 0; i < cmp.Or(*schedulesFlag, schedules) && !failed; i++ {
		last = runWithSchedule(t, plan, *scheduleFlag+i)
		failed = last.Violation != nil && wanted(last.Violation)
	}
	return last, failed
}

// report fails the test if a run has violated an invariant, and saves its plan and its trace.
func report(t *testing.T, name string, plan Plan, result outcome) {
	trace := strings.Join(result.Trace, "\n") + "\n"
	if *printFlag {
		fmt.Print(plan, trace)
	}
	if result.Violation != nil {
		file := filepath.Join(*outFlag, name)
		repeat := result.instructions(file + ".json")
		t.Errorf("%v\n%vtrace: %s.log\n%s", result.Violation, plan, file, repeat)
		if err := plan.Save(file + ".json"); err != nil {
			t.Error(err)
		}
		if err := os.WriteFile(file+".log", []byte(result.Violation.String()+"\n"+repeat+"\n"+trace), 0o644); err != nil {
			t.Error(err)
		}
	}
}

func requireSuitableBuild(t *testing.T) {
	virtualtime.Require(t)
	if *scheduleFlag < 1 || *schedulesFlag < 0 {
		t.Fatal("-schedule and -schedules must be positive")
	}
	if !replayable && (*scheduleFlag != 1 || *twiceFlag) {
		t.Fatal("-schedule and -twice need the deterministic runtime: go run ./test/simulation/replay")
	}
	// Without the tag, franz-go stops the virtual time by holding mutexes across requests.
	if !hasBuildTag("synctests") {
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

func TestWorkloadsOfOneRowAreDifferentClients(t *testing.T) {
	got := actorNames([]Workload{{Row: "producer"}, {Row: "scanner"}, {Row: "producer", Topic: 1}, {Row: "producer"}})
	if want := []string{"producer", "scanner", "producer #2", "producer #3"}; !slices.Equal(got, want) {
		t.Errorf("got the names %q, want %q", got, want)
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
