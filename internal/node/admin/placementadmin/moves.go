package placementadmin

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
)

// MoveReport is the progress of a move, as the group's leader sees it.
type MoveReport struct {
	Group     group.ID
	Step      string
	BytesLeft uint64
	Stalled   bool
}

var movesCall = route.NodeCall[route.None, []MoveReport]{
	Code: cluster.CodeMoves, Effect: command.Read, Request: route.Empty, Bare: true,
	Reply: func(c *route.Coder, moves *[]MoveReport) {
		route.List(c, moves, func(c *route.Coder, m *MoveReport) {
			size := uint8(len(m.Step))
			c.Fixed(&m.Group, &m.BytesLeft, &m.Stalled, &size)
			step := make([]byte, size)
			copy(step, m.Step)
			c.Fixed(step)
			m.Step = string(step)
		})
	},
}

// CollectMoves asks all live nodes about the moves that they lead.
func (s *Service) CollectMoves(ctx context.Context) map[group.ID]MoveReport {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	all := map[group.ID]MoveReport{}
	for _, moves := range movesCall.All(ctx, s.cfg.Router, route.None{}) {
		for _, m := range moves {
			all[m.Group] = m
		}
	}
	return all
}

func (s *Service) serveMoves(context.Context, route.None) (moves []MoveReport, _ error) {
	for _, m := range s.cfg.Store.Moves() {
		step := m.Step.Action.String()
		if step == "none" { // the leader has not taken its first step yet, or is about to report the last one
			step = "pending"
		}
		moves = append(moves, MoveReport{m.Group, step, uint64(m.BytesLeft), m.Stalled})
	}
	return moves, nil
}

// GroupSizes returns the local size of each partition whose statistics are known. An empty one has one byte, since 0 means unknown.
// Coordinators count as empty: they keep only the latest offsets.
func (s *Service) GroupSizes(ctx context.Context) map[group.ID]uint64 {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait) // a partition that cannot answer must not use up the caller's time
	defer cancel()
	cat := s.cfg.Metadata.Catalog()
	s.cfg.Router.RefreshStats(ctx, cat.Topics(), time.Second)
	sizes := make(map[group.ID]uint64, cat.PartitionCount())
	for t, mp := range cat.Partitions() {
		if stats, err := s.cfg.Router.Partition(store.KeyOf(t, mp)).Stats(); err == nil {
			sizes[mp.Group()] = max(1, stats.LocalBytes())
		}
	}
	for _, mp := range cat.Coordinators() {
		sizes[mp.Group()] = 1
	}
	return sizes
}
