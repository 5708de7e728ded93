package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	// patience is the deadline of a client's call, and grace how much later the call must have returned.
	patience = 8 * time.Second
	grace    = time.Second
)

// world is the state of one run.
type world struct {
	plan    Plan
	rec     *recorder
	began   time.Time
	net     *simnet.Network
	links   linkFaults
	history *model.History
	topics  []*topic
	mirror  *mirror // nil = the plan has none
	bucket  *bucket // nil = the plan has no tiering
	// realClock is set if the run is not in virtual time, where no bound on a duration is certain.
	realClock bool
	// clockLead is how far the final phases have advanced the wall clocks of all nodes.
	clockLead atomic.Int64
	// deadLetterTopics has that of the plan's queue, if any. Workloads do not use it.
	deadLetterTopics []*topic
	registry         *registry // nil = the plan has none

	ctx    context.Context // ends with the first violation
	cancel context.CancelFunc
	// troubleOver ends the faults of the first phase, and livenessOver those that stay.
	troubleOver, livenessOver chan struct{}
	// Goroutines, by what ends them.
	steps, lastingSteps, clients, processes sync.WaitGroup

	view      atomic.Pointer[view] // the observer's latest
	steady    atomic.Bool          // the outage of the second phase is so old that all clients must have adapted
	waiting   atomic.Bool          // the run only waits for the cluster, so clients slow down to save CPU time
	moveSteps moveSteps
	unmet     waitList
	logLines  atomic.Int64             // of all nodes
	advice    atomic.Pointer[[]string] // the latest match of copyMetadataAdvice in their logs
	// recreating is set while an action changes which topics and partitions exist.
	recreating  atomic.Bool
	recovered   atomic.Int64  // the time at which the cluster recovered; 0 = not yet
	rotating    atomic.Bool   // an action changes the encryption keys
	clientHosts atomic.Int32  // how many machines the workloads have used
	rackTurn    atomic.Uint32 // see rackOptions

	// damageBegun and damageEnded count the steps that may destroy copies.
	damageBegun, damageEnded atomic.Int32

	flushDelay  atomic.Int64 // of all disks
	overflowing atomic.Bool  // a step uses the filler
	measuring   atomic.Bool  // stalls are being measured

	mu       sync.Mutex // not held while waiting
	nodes    []*node    // all that ever existed
	settings clusterSettings
	active   []*step // in progress
	changes  int     // counts the beginnings and ends of steps
	triggers []*trigger
	cuts     map[[2]string]int
	progress map[*actor]model.Time  // by workload: its last success
	served   map[service]model.Time // the last success
	commits  []pipelineCommit
	finally  []func() // checks that rows have deferred until the cluster has recovered
}

func newWorld(plan Plan, rec *recorder) *world {
	w := &world{
		plan: plan, rec: rec, began: time.Now(), net: simnet.New(plan.Seed), settings: newClusterSettings(plan),
		troubleOver: make(chan struct{}), livenessOver: make(chan struct{}), cuts: map[[2]string]int{}, progress: map[*actor]model.Time{},
		served: map[service]model.Time{}, unmet: waitList{waits: map[need]wait{}},
	}
	w.view.Store(&view{})
	w.history = model.New(w.now)
	w.resetLinks()
	if plan.WithinGuarantees {
		w.history.StayWithinGuarantees()
	}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	for i, t := range plan.Topics {
		w.topics = append(w.topics, newTopic(i, t))
		w.history.AddTopic(w.topics[i].name, t.Cleanup)
		if t.Caching {
			w.history.CacheWrites(w.topics[i].name)
		}
		if t.Cleanup != model.Compacted {
			w.topics[i].tiering = plan.Tiering
		}
	}
	if plan.Tiering != nil {
		w.bucket = newBucket(plan)
	}
	if plan.Mirror != nil {
		w.mirror = newMirror(w.history, plan.Mirror.Prefix)
	}
	if plan.Queue != nil {
		w.declareQueue()
	}
	if plan.usesRegistry() {
		w.declareRegistry()
	}
	w.declareExpiry()
	for _, name := range w.cachedBeforeUpgrade() {
		w.history.CacheWrites(name)
	}
	return w
}

func (w *world) now() model.Time { return time.Since(w.began) }

func (w *world) since(start model.Time) model.Span { return model.Span{From: start, To: w.now()} }

// newRand returns a generator for one goroutine.
func (w *world) newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(w.plan.Seed, seed)) }

func (w *world) log(who, format string, args ...any) {
	w.rec.log(w.now(), who, fmt.Sprintf(format, args...))
}

func (w *world) debug(who, format string, args ...any) {
	if w.rec.verbose {
		w.log(who, format, args...)
	}
}

// fail ends the run with a violation.
func (w *world) fail(invariant model.Invariant, format string, args ...any) {
	if w.ctx.Err() == nil {
		v := &model.Violation{Invariant: invariant, At: w.now(), Detail: fmt.Sprintf(format, args...)}
		w.log("VIOLATION", "%v", v)
		w.rec.violated(v)
		w.cancel()
	}
}

// within reports a violation if f takes longer than a limit. It waits for f all the same: if f never returns, synctest shows why.
func (w *world) within(limit time.Duration, invariant model.Invariant, what string, f func()) {
	if w.realClock {
		f()
		return
	}
	late := time.AfterFunc(limit, func() { w.fail(invariant, "%s takes more than %v", what, limit) })
	defer late.Stop()
	f()
}

// stretch returns a time limit for this run. On the real clock it only ends a run that hangs, so it allows for an overloaded machine.
func (w *world) stretch(limit time.Duration) time.Duration {
	if w.realClock {
		return 8 * limit
	}
	return limit
}

// call makes a client's call, which may fail but must return by its deadline.
func (w *world) call(ctx context.Context, who, what string, f func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, w.stretch(patience))
	defer cancel()
	w.within(patience+grace, model.ClientsRecover, who+": "+what, func() { err = f(ctx) })
	if err != nil {
		w.debug(who, "%s: %v", what, err)
	}
	return err
}

// await waits until obstacle returns "". After the limit, or when the run has failed, it returns the last obstacle.
func (w *world) await(limit time.Duration, obstacle func() string) string {
	for deadline := w.now() + w.stretch(limit); ; {
		if why := obstacle(); why == "" || w.now() >= deadline || !sleep(w.ctx, 250*time.Millisecond) {
			return why
		}
	}
}

var sleep = clock.Sleep

func upTo(rng *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(most)))
}

// members returns the nodes that have not left the cluster.
func (w *world) members() []*node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.gone.Load() })
}

// member returns nil if no such node is in the cluster.
func (w *world) member(name string) *node {
	for _, n := range w.members() {
		if n.name == name {
			return n
		}
	}
	return nil
}

// reachable returns the members that run, and that no outage affects.
func (w *world) reachable() []*node {
	return slices.DeleteFunc(w.members(), func(n *node) bool { return !n.reachable() })
}

// afterRecovery defers a check until the end of the third phase. It also runs if the run has failed, so it can release resources.
func (w *world) afterRecovery(check func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finally = append(w.finally, check)
}
