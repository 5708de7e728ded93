package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
)

// MoveReport is the progress of a move, as the group's leader sees it.
type MoveReport struct {
	Step      string
	BytesLeft uint64
	Stalled   bool
}

// CollectMoves asks all live nodes about the moves that they lead.
func (r *Router) CollectMoves(ctx context.Context) map[group.ID]MoveReport {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	all := map[group.ID]MoveReport{}
	decodeMoves(r.serveMoves(ctx, nil).Payload, all)
	r.Broadcast(ctx, cluster.Request{Code: cluster.CodeMoves}, func(_ uint64, payload []byte) { decodeMoves(payload, all) })()
	return all
}

func (r *Router) serveMoves(context.Context, *cluster.Request) *cluster.Reply {
	var b []byte
	for _, m := range r.cfg.Store.Moves() {
		step, stalled := m.Step.Action.String(), byte(0)
		if step == "none" { // the leader has not taken its first step yet, or is about to report the last one
			step = "pending"
		}
		if m.Stalled {
			stalled = 1
		}
		b = le.AppendUint64(le.AppendUint64(b, uint64(m.Group)), uint64(m.BytesLeft))
		b = append(append(b, stalled, byte(len(step))), step...)
	}
	return &cluster.Reply{Payload: b}
}

// decodeMoves ignores an incomplete record at the end.
func decodeMoves(b []byte, into map[group.ID]MoveReport) {
	const header = 18
	for len(b) >= header && len(b) >= header+int(b[header-1]) {
		end := header + int(b[header-1])
		into[group.ID(le.Uint64(b))] = MoveReport{Step: string(b[header:end]), BytesLeft: le.Uint64(b[8:]), Stalled: b[16] != 0}
		b = b[end:]
	}
}
