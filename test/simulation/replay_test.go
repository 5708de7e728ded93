package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/test/simulation/mutation"
)

// runLimit ends a run that computes for ever. Without preemption, the run cannot notice that itself.
const runLimit = 10 * time.Minute

// forEach calls run for each item: in parallel if runs have processes of their own, and otherwise in turn.
func forEach[T any](items []T, run func(T)) {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, mutation.ParallelRuns())
	for _, item := range items {
		if !replayable {
			run(item)
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			run(item)
		})
	}
}

// outcome is the result of a run, with what it takes to repeat it.
type outcome struct {
	Result
	Schedule  int  // 0 = the ordinary runtime
	Collected bool // the garbage collector ran
}

// runWithSchedule runs a plan. On the deterministic runtime each run has a process of its own, so that no earlier run affects it.
func runWithSchedule(t *testing.T, plan Plan, schedule int) outcome {
	if !replayable {
		return outcome{Result: Run(t, plan, *detailFlag)}
	}
	sourceVersion()
	first := runInProcess(t, plan, schedule)
	if *twiceFlag {
		if difference := firstDifference(first.Trace, runInProcess(t, plan, schedule).Trace); difference != "" {
			t.Errorf("two runs of schedule %d differ (garbage was collected: %t) %s", schedule, first.Collected, difference)
		}
	}
	return first
}

func firstDifference(a, b []string) string {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("in line %d:\n%s\n%s", i+1, a[i], b[i])
		}
	}
	if len(a) != len(b) {
		return fmt.Sprintf("in length: %d and %d lines", len(a), len(b))
	}
	return ""
}

var crashLine = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)

func runInProcess(t *testing.T, plan Plan, schedule int) outcome {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := plan.Save(filepath.Join(dir, "plan.json")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), runLimit)
	defer cancel()
	child := exec.CommandContext(ctx, self, "-test.run", "^TestOneRun$")
	child.Dir, child.Env = dir, mutation.ScheduleEnv(schedule)
	child.Cancel, child.WaitDelay = func() error { return child.Process.Signal(syscall.SIGQUIT) }, 5*time.Second // prints the stacks
	output, exit := child.CombinedOutput()

	var o outcome
	if text, err := os.ReadFile(filepath.Join(dir, "outcome.json")); exit != nil || err != nil || json.Unmarshal(text, &o) != nil {
		detail := fmt.Sprintf("the process ended with %v %s", exit, crashLine.Find(output))
		if ctx.Err() != nil {
			detail = fmt.Sprintf("the run took more than %v of real time", runLimit)
		}
		o.Violation, o.Trace = &model.Violation{Invariant: model.NoPanic, Detail: detail}, []string{string(output)}
	}
	o.Schedule, o.Stuck = schedule, false // its goroutines have ended with the process
	return o
}

// TestOneRun is the child of runInProcess. Its trace is always detailed, because a flag that changed the run would spoil the replay.
func TestOneRun(t *testing.T) {
	if os.Getenv(mutation.ScheduleVariable) == "" {
		t.Skip("only a replayable run starts it")
	}
	plan, err := LoadPlan("plan.json")
	if err != nil {
		t.Fatal(err)
	}
	result := Run(t, plan, true)
	var stats debug.GCStats
	debug.ReadGCStats(&stats)
	text, err := json.Marshal(outcome{Result: result, Collected: stats.NumGC > 0})
	if err == nil {
		err = os.WriteFile("outcome.json", text, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// sourceVersion is first called before any run, because the working tree may change during a long search.
var sourceVersion = sync.OnceValue(func() string {
	commit, err := exec.Command("git", "describe", "--always", "--dirty").Output()
	if err != nil {
		commit = []byte("unknown")
	}
	return fmt.Sprintf("commit %s, %s %s/%s", bytes.TrimSpace(commit), runtime.Version(), runtime.GOOS, runtime.GOARCH)
})

// instructions tells how to repeat the run from its saved plan.
func (o outcome) instructions(planFile string) string {
	command := "go run ./test/simulation/replay -plan " + planFile
	if bugs := os.Getenv(mutation.PlantedVariable); bugs != "" {
		command = mutation.PlantedVariable + "=" + bugs + " " + command
	}
	switch {
	case o.Schedule == 0:
		return "find a schedule that fails: " + command + " -schedules 20"
	case o.Collected:
		return fmt.Sprintf("repeat (not exactly, because garbage was collected): %s -schedule %d", command, o.Schedule)
	}
	return fmt.Sprintf("replay (%s): %s -schedule %d", sourceVersion(), command, o.Schedule)
}
