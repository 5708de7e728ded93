package simulation

import (
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// The virtual time may stand still for this much CPU time, or real time. On a busy machine a run can wait long for the CPU.
const (
	standstillCPU  = 30 * time.Second
	standstillReal = 10 * time.Minute
)

// Result is the outcome of a run.
type Result struct {
	Violation *model.Violation // the earliest; nil = the run passed
	Trace     []string
	Coverage  Coverage
	Excused   model.Tally
	Effects   map[string]int // the steps that took effect, by row
	Stuck     bool           // the run's goroutines remain, and may keep computing
}

// Run executes a plan. With verbose, the trace includes the nodes' informational logs and the clients' errors.
//
// A process runs one simulation at a time: the product's free lists hold channels, and a channel belongs to one synctest bubble.
func Run(t *testing.T, plan Plan, verbose bool) Result {
	cryptotest.SetGlobalRandom(t, plan.Seed)
	scale.Set(plan.Scale)
	defer scale.Set(scale.Full)
	runtime.GC() // twice, to empty the free lists
	runtime.GC()
	rec := &recorder{verbose: verbose, coverage: Coverage{}}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer func() {
			if p := recover(); p != nil { // goroutines remain, or all are blocked
				rec.abort(fmt.Sprint(p))
			}
		}()
		virtualtime.Test(t, func(*testing.T) { newWorld(plan, rec).run() })
	}()
	stuck := !awaitEnd(ended, rec, processCPU)
	if stuck {
		rec.abort("virtual time stands still: a goroutine waits for a mutex whose holder waits for a timer, or computes for ever")
	}
	return rec.result(stuck)
}

// awaitEnd returns false if the virtual time stops before the run ends. It stops for good when a goroutine waits for a mutex whose holder
// waits for a timer, which synctest does not notice.
func awaitEnd(ended <-chan struct{}, rec *recorder, cpu func() time.Duration) bool {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for last, used, still := int64(0), cpu(), time.Duration(0); cpu()-used < standstillCPU && still < standstillReal; still += time.Second {
		select {
		case <-ended:
			return true
		case <-tick.C:
		}
		if now := rec.elapsed.Load(); now != last {
			last, used, still = now, cpu(), 0
		} else if still >= 3*time.Second && blockedOnMutex() {
			return false
		}
	}
	return false
}

func processCPU() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for an invalid argument
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// blockedOnMutex reports whether no goroutine of the simulation can run, and one waits for a mutex.
func blockedOnMutex() (blocked bool) {
	for _, stack := range bubbleStacks() {
		if head, _, _ := strings.Cut(stack, "\n"); strings.Contains(head, "Mutex") {
			blocked = true
		} else if !strings.Contains(head, "(durable)") {
			return false
		}
	}
	return blocked
}

// bubbleStacks returns the stacks of the simulation's goroutines. Those that keep the virtual time from advancing come last.
func bubbleStacks() []string {
	buf := make([]byte, 16<<20)
	var blocked, busy []string
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		switch head, _, _ := strings.Cut(stack, "\n"); {
		case !strings.Contains(head, "synctest bubble"):
		case strings.Contains(head, "(durable)"):
			blocked = append(blocked, stack)
		default:
			busy = append(busy, stack)
		}
	}
	return append(blocked, busy...)
}
