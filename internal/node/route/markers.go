package route

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

// A decided transaction takes one call of cluster.CodeMarkers per node that leads a participant. Markers are idempotent.
//
//	request: a txn.Marker, then a txn.Participant for each participant
//	reply:   a markerResult for each participant
const (
	// markerRound is how long a node may take before the participants that it was asked about are resolved again.
	markerRound = 2 * time.Second
	// markerPause is the pause between the attempts for a participant that is unavailable.
	markerPause = 250 * time.Millisecond
	// maxDeliveries limits the transactions that have a goroutine. The markers of further ones go to the backlog.
	maxDeliveries = 1024
)

// markerResult is the outcome of a marker in one participant.
type markerResult struct {
	Applied bool
	Leader  cluster.Hint // if it was not applied
}

// markerTarget is a participant whose marker is due.
type markerTarget struct {
	txn.Participant

	applied bool
	cursor  Cursor
}

// delivery is a decision whose markers are on their way.
type delivery struct {
	store.Decision

	remaining atomic.Int32 // the participants that have not applied the marker
}

// DeliverMarkers implements store.Remote. A participant that is known to be unavailable gets its marker from the backlog.
func (s remoteStore) DeliverMarkers(decision store.Decision) {
	r, d := s.r, &delivery{Decision: decision}
	d.remaining.Store(int32(len(d.Participants)))
	overloaded := r.delivering.Load() >= maxDeliveries
	var targets []*markerTarget
	for _, p := range d.Participants {
		if overloaded || r.markerBacklog.isStalled(p) {
			r.postponeMarker(p, d)
		} else {
			targets = append(targets, &markerTarget{Participant: p})
		}
	}
	if len(targets) > 0 {
		r.delivering.Add(1)
		r.spawn(func() {
			defer r.delivering.Add(-1)
			r.deliverMarkers(d, targets)
		})
	}
}

// deliverMarkers retries for as long as a transfer of leadership may take, and leaves the rest to the backlog.
func (r *Router) deliverMarkers(d *delivery, targets []*markerTarget) {
	deadline := time.Now().Add(markerPause)
	for pause := time.Duration(0); time.Now().Before(deadline); pause = 2*pause + time.Millisecond {
		if targets = r.attemptDelivery(d, targets); len(targets) == 0 || !clock.Sleep(r.ctx, pause) {
			return
		}
	}
	for _, t := range targets {
		r.postponeMarker(t.Participant, d)
	}
}

// attemptDelivery runs one round, and returns the targets that remain. The last marker completes the transaction.
func (r *Router) attemptDelivery(d *delivery, targets []*markerTarget) []*markerTarget {
	r.markerRound(d.Marker, targets)
	rest := slices.DeleteFunc(targets, func(t *markerTarget) bool { return t.applied })
	if d.remaining.Add(int32(len(rest)-len(targets))) == 0 {
		d.Complete()
	}
	return rest
}

// participant returns the group of a participant. It is nil if this node's catalog is too old to know it, which is not a deletion.
func (r *Router) participant(p txn.Participant) placed {
	if p.IsCoordinator() {
		if c := r.CoordinatorAt(int(p.Partition)); c != nil {
			return c
		}
	} else if p.Created <= r.cfg.Store.Catalog().Index() {
		return r.Partition(KeyOfParticipant(p))
	}
	return nil
}

// markerRound makes one attempt for each target. A deleted partition needs no marker.
func (r *Router) markerRound(m txn.Marker, targets []*markerTarget) {
	ctx, cancel := context.WithTimeout(r.ctx, markerRound)
	defer cancel()
	byNode := map[uint64][]*markerTarget{}
	for _, t := range targets {
		g := r.participant(t.Participant)
		if g == nil {
			continue
		}
		if _, exists := g.placement(); !exists {
			t.applied = true
		} else if dest := r.Resolve(g, Leader, &t.cursor); dest.Kind == Local || dest.Kind == Remote {
			byNode[dest.Node] = append(byNode[dest.Node], t)
		}
	}
	var wg sync.WaitGroup
	for node, batch := range byNode {
		wg.Go(func() { r.sendMarkers(ctx, node, m, batch) })
	}
	wg.Wait()
}

func (r *Router) sendMarkers(ctx context.Context, node uint64, m txn.Marker, targets []*markerTarget) {
	participants := make([]txn.Participant, len(targets))
	for i, t := range targets {
		participants[i] = t.Participant
	}
	var results []markerResult
	if node == r.cfg.Peers.Self() {
		results = r.applyMarkers(ctx, m, participants)
	} else if reply, err := r.cfg.Peers.Ask(ctx, node, &cluster.Request{
		Operation: wire.OpNonReplicated, Code: cluster.CodeMarkers, Position: r.cfg.Store.Catalog().Index(),
		Body: appendFixed(appendFixed(nil, m), participants),
	}); statusOf(reply, err) == 0 {
		results = decodeAll[markerResult](&decoder{rest: reply.Payload})
	}
	if len(results) != len(targets) {
		results = make([]markerResult, len(targets))
	}
	for i, t := range targets {
		if t.applied = results[i].Applied; !t.applied {
			t.cursor.Learn(results[i].Leader, node)
		}
	}
}

// applyMarkers submits a marker to the local replicas of participants, and waits for all of them until ctx ends.
func (r *Router) applyMarkers(ctx context.Context, m txn.Marker, participants []txn.Participant) []markerResult {
	type outcome struct {
		index int
		err   error
	}
	results, outcomes := make([]markerResult, len(participants)), make(chan outcome, len(participants))
	for i, p := range participants {
		r.endTransaction(ctx, p, m, func(_ bool, err error) { outcomes <- outcome{i, err} })
	}
	for pending := len(participants); pending > 0; pending-- {
		select {
		case o := <-outcomes:
			results[o.index].Applied = o.err == nil
		case <-ctx.Done():
			pending = 0
		}
	}
	for i, p := range participants {
		if g := r.participant(p); g != nil && !results[i].Applied {
			results[i].Leader = r.leaderOf(g)
		}
	}
	return results
}

// endTransaction is [store.Partition.EndTransaction] for the local replica of either kind of participant.
func (r *Router) endTransaction(ctx context.Context, p txn.Participant, m txn.Marker, done func(ended bool, err error)) {
	switch g := r.participant(p).(type) {
	case *Partition:
		if local := g.Local(); local != nil {
			local.EndTransaction(ctx, m, done)
			return
		}
	case *Coordinator:
		if local := g.Local(); local != nil && local.Running() {
			local.EndTransaction(m, done)
			return
		}
	}
	done(false, wire.ErrTransientNotAccepted)
}

func (r *Router) serveMarkers(ctx context.Context, req *cluster.Request) *cluster.Reply {
	ctx, cancel := context.WithTimeout(ctx, req.Wait*3/4) // so that a slow participant does not cost the results of the others
	defer cancel()
	if !r.cfg.Store.AwaitMetadata(ctx, req.Position) {
		return cluster.Refusal(cluster.Hint{})
	}
	var m txn.Marker
	d := decoder{rest: req.Body}
	d.fixed(&m)
	participants := decodeAll[txn.Participant](&d)
	if d.err != nil {
		return invalidRequest()
	}
	return &cluster.Reply{Payload: appendFixed(nil, r.applyMarkers(ctx, m, participants))}
}
