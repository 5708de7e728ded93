package transaction

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

const (
	// markerRound is how long a node may take before the participants that it was asked about are resolved again.
	markerRound = 2 * time.Second
	// markerPause is the pause between the attempts for a participant that is unavailable.
	markerPause = 250 * time.Millisecond
	// maxDeliveries limits the transactions that have a goroutine. The markers of further ones go to the backlog.
	maxDeliveries = 1024
)

// markerBatch is a marker for the participants that one node leads.
type markerBatch struct {
	marker       txn.Marker
	participants []txn.Participant
	// Only another node has a deadline. It precedes the sender's, so that a slow participant does not cost the results of the others.
	deadline time.Time
}

// markersCall is one attempt. The rounds of a delivery and the backlog repeat it.
var markersCall = route.NodeCall[markerBatch, []markerResult]{
	Code: cluster.CodeMarkers, Effect: command.Idempotent, Reply: route.FixedList[markerResult],
	Request: func(c *route.Coder, b *markerBatch) {
		if c.Decoding() {
			b.deadline = time.Now().Add(c.Header.Wait * 3 / 4)
		}
		c.Fixed(&b.marker, flushFlag())
		route.FixedList(c, &b.participants)
	},
}

// markerResult is the outcome of a marker in one participant.
type markerResult struct {
	Applied bool
	Leader  cluster.Hint // if it was not applied
}

// markerTarget is a participant whose marker is due.
type markerTarget struct {
	txn.Participant

	applied bool
	cursor  route.Cursor
}

// delivery is a decision whose markers are on their way.
type delivery struct {
	store.Decision

	remaining atomic.Int32 // the participants that have not applied the marker
}

// beginDelivery is the [store.MarkerSender]. A participant that is known to be unavailable gets its marker from the backlog.
func (s *Service) beginDelivery(decision store.Decision) {
	d := &delivery{Decision: decision}
	d.remaining.Store(int32(len(d.Participants)))
	overloaded := s.delivering.Load() >= maxDeliveries
	var targets []*markerTarget
	for _, p := range d.Participants {
		if overloaded || s.markerBacklog.isStalled(p) {
			s.postponeMarker(p, d)
		} else {
			targets = append(targets, &markerTarget{Participant: p})
		}
	}
	if len(targets) > 0 {
		s.delivering.Add(1)
		s.tasks.Go(func() {
			defer s.delivering.Add(-1)
			s.deliverMarkers(d, targets)
		})
	}
}

// deliverMarkers retries for as long as a transfer of leadership may take, and leaves the rest to the backlog.
func (s *Service) deliverMarkers(d *delivery, targets []*markerTarget) {
	deadline := time.Now().Add(markerPause)
	for pause := time.Duration(0); time.Now().Before(deadline); pause = 2*pause + time.Millisecond {
		if targets = s.attemptDelivery(d, targets); len(targets) == 0 || !clock.Sleep(s.tasks.Context(), pause) {
			return
		}
	}
	for _, t := range targets {
		s.postponeMarker(t.Participant, d)
	}
}

// attemptDelivery runs one round, and returns the targets that remain. The last marker completes the transaction.
func (s *Service) attemptDelivery(d *delivery, targets []*markerTarget) []*markerTarget {
	s.markerRound(d.Marker, targets)
	rest := slices.DeleteFunc(targets, func(t *markerTarget) bool { return t.applied })
	if d.remaining.Add(int32(len(rest)-len(targets))) == 0 {
		d.Complete()
	}
	return rest
}

// participant returns the group of a participant. It is nil if this node's catalog is too old to know it, which is not a deletion.
func (s *Service) participant(p txn.Participant) route.Group {
	if p.IsCoordinator() {
		if c := s.cfg.Router.CoordinatorAt(int(p.Partition)); c != nil {
			return c
		}
	} else if p.Created <= s.cfg.Store.Catalog().Index() {
		return s.cfg.Router.Partition(KeyOfParticipant(p))
	}
	return nil
}

// markerRound makes one attempt for each target. A deleted partition needs no marker.
func (s *Service) markerRound(m txn.Marker, targets []*markerTarget) {
	ctx, cancel := context.WithTimeout(s.tasks.Context(), markerRound)
	defer cancel()
	byNode := map[uint64][]*markerTarget{}
	for _, t := range targets {
		g := s.participant(t.Participant)
		if g == nil {
			continue
		}
		if part, ok := g.(*route.Partition); ok && !part.Exists() {
			t.applied = true
		} else if dest := s.cfg.Router.Locate(g, route.Leader, &t.cursor); dest.Kind == route.Local || dest.Kind == route.Remote {
			byNode[dest.Node] = append(byNode[dest.Node], t)
		}
	}
	var wg sync.WaitGroup
	for node, batch := range byNode {
		wg.Go(func() { s.sendMarkers(ctx, node, m, batch) })
	}
	wg.Wait()
}

func (s *Service) sendMarkers(ctx context.Context, node uint64, m txn.Marker, targets []*markerTarget) {
	participants := make([]txn.Participant, len(targets))
	for i, t := range targets {
		participants[i] = t.Participant
	}
	results, err := markersCall.Call(ctx, s.cfg.Router, node, markerBatch{marker: m, participants: participants})
	if err != nil || len(results) != len(targets) {
		results = make([]markerResult, len(targets))
	}
	for i, t := range targets {
		if t.applied = results[i].Applied; !t.applied {
			t.cursor.Learn(results[i].Leader, node)
		}
	}
}

// applyMarkers submits a marker to the local replicas of participants, and waits for all of them until ctx ends.
func (s *Service) applyMarkers(ctx context.Context, b markerBatch) ([]markerResult, error) {
	if !b.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, b.deadline)
		defer cancel()
	}
	m, participants := b.marker, b.participants
	type outcome struct {
		index int
		err   error
	}
	results, outcomes := make([]markerResult, len(participants)), make(chan outcome, len(participants))
	for i, p := range participants {
		s.endTransaction(ctx, p, m, func(_ bool, err error) { outcomes <- outcome{i, err} })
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
		if g := s.participant(p); g != nil && !results[i].Applied {
			results[i].Leader = g.Leadership().Hint
		}
	}
	return results, nil
}

// endTransaction is [store.Partition.EndTransaction] for the local replica of either kind of participant.
func (s *Service) endTransaction(ctx context.Context, p txn.Participant, m txn.Marker, done func(ended bool, err error)) {
	switch g := s.participant(p).(type) {
	case *route.Partition:
		if local := g.Local(); local != nil {
			local.EndTransaction(ctx, m, done)
			return
		}
	case *route.Coordinator:
		if local := g.Local(); local != nil && local.Running() {
			local.EndTransaction(m, done)
			return
		}
	}
	done(false, wire.ErrTransientNotAccepted)
}
