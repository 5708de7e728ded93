package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// wantTimeoutAfter checks that the ongoing transaction of the id t is aborted after exactly that long.
func (r *rig) wantTimeoutAfter(d time.Duration) {
	r.t.Helper()
	n := r.leader.state.transactions.last
	r.tick()
	r.pass(d - time.Nanosecond)
	wantEqual(r, r.outcome(n), txn.Undecided)
	r.pass(time.Nanosecond)
	wantEqual(r, r.outcome(n), txn.Aborted)
}

func TestTimeoutCountsFromTheFirstAddition(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	r.pass(20 * time.Second)
	must(r, r.startAdd(p, partitionB))
	r.wantTimeoutAfter(40 * time.Second)
	wantEqual(r, r.deliverMarkers()[0].Marker, txn.Marker{Producer: producer(1, 1), Number: n})
	r.want(r.startAdd(p, partitionA).err, errFenced)
	wantEqual(r, must(r, r.startInit(p)), producer(1, 1))
}

func TestTimeoutAfterAFailover(t *testing.T) {
	for elapsed, want := range map[time.Duration]time.Duration{
		20 * time.Second: 40 * time.Second, 55 * time.Second: 10 * time.Second, time.Hour: 10 * time.Second,
		-time.Hour: transactionTimeout, // the new leader's clock is behind
	} {
		r := newRig(t)
		r.begin()
		r.now += elapsed
		r.failover()
		r.wantTimeoutAfter(want)
	}
}

func TestTimeoutIgnoresStepsOfTheWallClock(t *testing.T) {
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		r, wall := newRig(t), clock.NewManual(1e15)
		r.leader.cfg.Clock = wall
		r.begin()
		wall.Jump(step)
		r.wantTimeoutAfter(transactionTimeout)
	}
}

// steppedClock has stepped forward, which does not advance its cutoff.
type steppedClock struct {
	*clock.Manual

	step time.Duration
}

func (c steppedClock) Now() uint64 { return c.Manual.Now() + uint64(c.step.Microseconds()) }

// Flink loses the data of a transaction that is aborted between a checkpoint and its commit.
func TestInheritedTimeoutIgnoresAStepOfTheWallClock(t *testing.T) {
	r, wall := newRig(t), clock.NewManual(1e15)
	r.leader.cfg.Clock = wall
	r.begin()
	r.failover()
	r.leader.cfg.Clock = steppedClock{wall, time.Hour}
	r.wantTimeoutAfter(transactionTimeout)
}

func TestTimeoutYieldsToACommitAndRepeatsAfterAFailure(t *testing.T) {
	r := newRig(t)
	p, n := r.begin()
	commit := r.startEnd(p, commitV1)
	r.pass(transactionTimeout)
	r.want(commit.err, nil)
	wantEqual(r, r.outcome(n), txn.Committed)
	r.deliverMarkers()

	n = must(r, r.startAdd(p, partitionA))
	r.now += transactionTimeout
	r.tick()
	r.tick()
	writes := r.leader.Writes()
	wantEqual(r, len(writes), 1)
	writes[0].Fail(replica.ErrNotAdmitted)
	r.pass(0)
	wantEqual(r, r.outcome(n), txn.Aborted)
}

// A client that retries each request finishes its transaction, wherever a failover interrupts it.
func TestFailoverBetweenAnyTwoSteps(t *testing.T) {
	for _, e := range []ending{commitV1, abortV1, commitV2, abortV2} {
		for step := range 4 {
			for _, fate := range []string{"dropped", "applied without a reply", "answered"} {
				t.Run(fmt.Sprint(e, step, fate), func(t *testing.T) {
					r := newRig(t)
					var p txn.Producer
					var n txn.Number
					var markers []DueMarkers
					for i, start := range []func() func(){
						func() func() { result := r.startInit(txn.NoProducer); return func() { p = must(r, result) } },
						func() func() { result := r.startAdd(p, partitionA); return func() { n = must(r, result) } },
						func() func() { result := r.startEnd(p, e); return func() { must(r, result) } },
						func() func() {
							r.do(func(l *Leader) { l.Tick() })
							markers = append(markers, r.leader.Markers()...)
							r.do(func(l *Leader) { l.MarkersApplied(n) })
							r.tick()
							return r.settle
						},
					} {
						finish := start()
						if i == step {
							if fate == "answered" {
								finish()
								r.failover()
								continue
							} else if fate != "dropped" {
								r.applyEntries(r.loseOutcomes())
							}
							r.failover()
							finish = start()
						}
						finish()
					}
					wantEqual(r, len(markers) > 0, true)
					for _, m := range markers {
						wantEqual(r, m.Marker.Number == n && m.Marker.Commit == e.commit && len(m.Participants) == 1, true)
					}
					wantEqual(r, r.tick() || len(r.leader.Markers()) > 0 || r.leader.TransactionStats().Open > 0, false)
				})
			}
		}
	}
}

// Whichever record a replica has lost, it ends all transactions, commits none that was not committed, and serves a new instance.
func TestLostRecords(t *testing.T) {
	source := newRig(t)
	var log []record.Entry
	logged := func() {
		entries := source.loseOutcomes()
		source.applyEntries(entries)
		log = append(log, entries...)
	}
	source.startInit(txn.NoProducer)
	logged()
	committed := map[txn.Number]bool{}
	for _, e := range []ending{commitV1, abortV1, commitV2, abortV2, commitV2} {
		stored := source.leader.state.transactions.byID["t"]
		source.startAdd(stored.producer, partitionA)
		logged()
		source.startEnd(stored.producer, e)
		logged()
		source.do(func(l *Leader) { l.MarkersApplied(stored.number) })
		logged()
		committed[stored.number] = e.commit
	}
	for lost := range log {
		for name, remaining := range map[string][]record.Entry{
			"one":  append(append(log[:lost:lost], record.Entry{Data: HoleEntry()}), log[lost+1:]...),
			"tail": log[:lost],
		} {
			t.Run(fmt.Sprint(name, lost), func(t *testing.T) {
				r := newRig(t)
				r.ids, r.now = 100, source.now+time.Second
				r.applyEntries(remaining)
				r.failover()
				r.tick()
				r.pass(transactionTimeout)
				for _, d := range r.deliverMarkers() {
					wantEqual(r, d.Marker.Commit && !committed[d.Marker.Number], false)
				}
				for n, commit := range committed {
					wantEqual(r, r.outcome(n) == txn.Undecided || r.outcome(n) == txn.Committed && !commit, false)
				}
				p, n := r.begin()
				wantEqual(r, p.ID > 100 && n > source.leader.state.transactions.last, true)
			})
		}
	}
}
