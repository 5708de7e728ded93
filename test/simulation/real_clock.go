package simulation

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// RunOnRealClock executes the steps of a plan in real time, which the race detector supports. The machine may be arbitrarily slow, so
// there is no liveness phase, nothing is settled, and only the safety invariants are checked. Faults should stay within the promise.
func RunOnRealClock(plan Plan, verbose bool) Result {
	return onRealClock(plan, verbose, func(w *world, clients context.Context, stopClients context.CancelFunc) {
		if w.buildCluster(); w.ctx.Err() == nil {
			w.startWorkloads(clients)
		}
		w.phase("1: steps", func() {
			for _, s := range plan.Steps {
				w.schedule(s)
			}
			w.steps.Wait()
		})
		close(w.troubleOver)
		close(w.livenessOver)
		w.phase("3: recovery", w.recoverCluster)
		w.endClients(stopClients)
		w.phase("4: open transactions", w.abortTransactions)
		w.phase("4: final reads", w.readEverythingToMarkers)
		w.rec.violated(w.history.Check())
	})
}

// ExerciseOnRealClock executes any plan in real time, up to the recovery, for the race detector. The history is not checked: what the
// model demands after arbitrary faults depends on bounds on time that a slow machine does not meet.
func ExerciseOnRealClock(plan Plan, verbose bool) Result {
	return onRealClock(plan, verbose, func(w *world, clients context.Context, stopClients context.CancelFunc) {
		if w.mirror != nil {
			w.startSource()
			defer w.mirror.source.Close()
		}
		w.setUp(clients)
		if plan.Cluster.Version != 0 {
			w.phase("1: upgrade", w.runUpgrade)
		}
		w.phase("1: steps", w.runSteps)
		close(w.livenessOver)
		w.phase("3: recovery", w.recoverCluster)
		w.endClients(stopClients)
	})
}

func onRealClock(plan Plan, verbose bool, phases func(w *world, clients context.Context, stopClients context.CancelFunc)) Result {
	scale.Set(plan.Scale)
	defer scale.Set(scale.Full)
	runtime.GC() // twice, to empty the free lists, which may hold channels of a synctest bubble
	runtime.GC()
	rec := &recorder{verbose: verbose, coverage: Coverage{}}
	w := newWorld(plan, rec)
	w.realClock = true
	defer w.cancel()
	clients, stopClients := context.WithCancel(w.ctx)
	defer stopClients()
	w.clients.Go(func() { w.observe(clients) })
	phases(w, clients, stopClients)
	w.stopNodes()
	return rec.result(false)
}

// abortTransactions takes over all transactional ids, which saves waiting for the timeouts.
func (w *world) abortTransactions() {
	for _, id := range w.history.TransactionalIDs() {
		w.insist("take over "+id, func(ctx context.Context, c *client.Client) error {
			_, err := c.Transactor(ctx, id)
			return err
		})
	}
}

// readEverythingToMarkers is readEverything without a bound on the lag of a replica, or on the time of a single request. It believes no
// report of the end, and reads each partition up to a last message of its own.
func (w *world) readEverythingToMarkers() {
	c := w.newClient(w.members()...)
	defer w.closeClient(c)
	for _, p := range w.partitions() {
		var marker client.Confirmation
		from := uint64(0)
		if why := w.await(time.Minute, func() string {
			var err error
			if !marker.Known {
				if marker, err = w.sendMarker(c, p); !marker.Known {
					return fmt.Sprint("its marker has no offset: ", err)
				}
			}
			r, err := w.poll(w.ctx, c, "the final reader", p, from, 100_000)
			if err == nil {
				r.Checks = model.NoLoss
				w.history.Read(r)
				from, _ = next(r)
			}
			if from <= marker.Offset {
				return fmt.Sprintf("the reader is at offset %d, and the marker at %d: %v", from, marker.Offset, err)
			}
			return ""
		}); why != "" {
			w.fail(model.NoLoss, "%v cannot be read: %s", p, why)
		}
	}
}

func (w *world) sendMarker(c *client.Client, p model.Partition) (marker client.Confirmation, err error) {
	s := model.Send{Producer: "marker", Partition: p}
	if w.topic(p.Topic).Cleanup == model.Compacted {
		s.Key = fmt.Sprint("marker at ", w.now())
	}
	m := w.message(w.history.Send(s))
	err = w.call(w.ctx, s.Producer, "send", connected(c, func(ctx context.Context, c *client.Client) error {
		marker, err = c.Send(ctx, stream, p.Topic, wire.PartitionID(p.ID), m)
		return err
	}))
	return marker, err
}
