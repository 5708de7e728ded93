package store

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

const (
	// moveCheckInterval is how often the leaders of moving groups check whether they have reached their targets.
	moveCheckInterval = 100 * time.Millisecond
	// maxFinishedMoves limits the moves in one metadata entry.
	maxFinishedMoves = 1024
)

// Move is the progress of a move, as the group's leader sees it.
type Move struct {
	Group group.ID
	replica.MoveStatus
}

// assign passes the catalog's assignment, first term and durability to a running replica. It requires s.mu, under which cat was read:
// assignments of the same epoch must not be reordered.
func (s *Store) assign(cat *metadata.Catalog, r *Replica) {
	mp, exists := cat.Lookup(r.incarnation.GroupRef)
	if !exists || !r.Running() || r.Deleted() {
		return
	}
	if err := r.raft.Mover().Assign(AssignmentOf(cat, mp)); err != nil {
		s.cfg.Logger.Error("invalid assignment", "error", err)
	}
	r.raft.RaiseTerm(mp.FirstTerm())
	if part := s.parts[r.id]; part != nil {
		r.raft.SetPersisted(part.persisted(cat))
	}
	if !mp.Moving() {
		delete(s.moving, r.id)
		return
	}
	s.moving[r.id] = r
	task.Signal(s.moveStarted)
}

// movingReplicas returns the local replicas of the groups that are moving, in order.
func (s *Store) movingReplicas() []*Replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Values(s.moving), func(a, b *Replica) int { return cmp.Compare(a.id, b.id) })
}

// Moves returns the unfinished moves of the groups that this node leads.
func (s *Store) Moves() (moves []Move) {
	for _, r := range s.movingReplicas() {
		if r.Leadership().Ready {
			moves = append(moves, Move{r.id, r.raft.Mover().Status()})
		}
	}
	return moves
}

// ReportMoves tells the metadata which groups led by this node have reached their targets, so that their old replicas are deleted.
// commit proposes a [metadata.OpFinishMoves] through the metadata leader. ReportMoves runs until ctx ends.
func (s *Store) ReportMoves(ctx context.Context, commit func(ctx context.Context, body []byte) error) {
	var stalled map[group.ID]bool
	for clock.Sleep(ctx, moveCheckInterval) {
		moving := s.movingReplicas()
		if len(moving) == 0 {
			select {
			case <-s.moveStarted:
			case <-ctx.Done():
			}
		}
		var finished metadata.FinishMoves
		for _, r := range moving {
			if m, ok := FinishedMove(s.Catalog(), r.incarnation.GroupRef, r.raft); ok && len(finished.Moves) < maxFinishedMoves {
				finished.Moves = append(finished.Moves, m)
			}
		}
		if len(finished.Moves) > 0 {
			if err := commit(ctx, finished.Append(nil)); err != nil {
				s.cfg.Logger.Debug("failed to record finished moves, retrying", "moves", len(finished.Moves), "error", err)
			}
		}
		stalled = s.logStalledMoves(stalled)
	}
}

// logStalledMoves logs the stalled moves that are not in known, and returns all of them.
func (s *Store) logStalledMoves(known map[group.ID]bool) map[group.ID]bool {
	stalled := map[group.ID]bool{}
	for _, m := range s.Moves() {
		if stalled[m.Group] = m.Stalled; m.Stalled && !known[m.Group] {
			s.startLog.Log(s.cfg.Logger.Warn, "move stalled", "group", m.Group, "step", m.Step.Action.String(), "bytes_left", m.BytesLeft)
		}
	}
	return stalled
}
