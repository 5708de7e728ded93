package admin

import (
	"context"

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
