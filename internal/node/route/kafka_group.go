package route

import (
	"context"
	"sync"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// RunGroupCommand has the leader run a user's command on a Kafka group, and returns the payload of its reply.
func (c *Coordinator) RunGroupCommand(ctx context.Context, who metadata.Subject, q wire.Request) (payload []byte, status wire.ErrorCode) {
	req := c.request(cluster.CodeKafkaGroup, q.Append(le.AppendUint32(nil, uint32(q.Code()))))
	req.Pins = metadata.PinsOf(ctx)
	req.User, req.Address, req.Large = who.User, c.r.forwardedAddress(who.Address), true
	return c.run(ctx, Leader, command.EffectOf(q), req, func(ctx context.Context, own *store.Coordinator, _ []byte) ([]byte, wire.ErrorCode) {
		return own.RunGroupCommand(ctx, who, q)
	})
}

func (r *Router) serveGroupCommand(ctx context.Context, req *cluster.Request) *cluster.Reply {
	if len(req.Body) < 4 {
		return invalidRequest()
	}
	q, _ := wire.NewRequest(wire.Code(le.Uint32(req.Body)))
	if !store.IsGroupCommand(q) || q.Decode(req.Body[4:]) != nil {
		return invalidRequest()
	}
	c, rejected := r.servedCoordinator(ctx, req)
	if rejected != nil {
		return rejected
	}
	payload, code := c.RunGroupCommand(metadata.WithPins(ctx, req.Pins), metadata.Subject{User: req.User, Address: req.Address}, q)
	if code != 0 {
		return rejection(c, code)
	}
	return &cluster.Reply{Payload: payload}
}

// KafkaGroupCount returns the number of Kafka groups. As in [Router.AwaitStats], the last known count stands for a coordinator of which no
// replica answers; without one it fails. During an upgrade such a coordinator is omitted, since older nodes cannot count.
func (r *Router) KafkaGroupCount(ctx context.Context) (total uint32, _ error) {
	ctx, cancel := context.WithTimeout(ctx, store.StartWait)
	defer cancel()
	coordinators := r.cfg.Store.Catalog().Coordinators()
	var wg sync.WaitGroup
	for _, mp := range coordinators {
		wg.Go(func() {
			if count, ok := r.Coordinator(mp).groupCount(ctx, mp.Members); ok {
				r.groupCounts.Store(mp.ID, count)
			}
		})
	}
	wg.Wait()
	for _, mp := range coordinators {
		if count, known := r.groupCounts.Load(mp.ID); known {
			total += count.(uint32)
		} else if r.supports(metadata.WholeKafkaGroups) {
			return 0, wire.ErrTransientNotAccepted
		}
	}
	return total, nil
}

// groupCount asks the local replica, and then those on the other nodes that are up.
func (c *Coordinator) groupCount(ctx context.Context, members []uint8) (count uint32, ok bool) {
	if local := c.Local(); local != nil {
		if count, ok = local.GroupCount(ctx); ok {
			return count, true
		}
	}
	peers := c.r.cfg.Peers
	for _, member := range members {
		node := cluster.NodeID(member)
		if node == peers.Self() || !peers.Alive(node) {
			continue
		}
		if reply, err := c.r.askUnlessStalled(ctx, node, c.request(cluster.CodeKafkaGroupCount, nil)); statusOf(reply, err) == 0 {
			d := decoder{rest: reply.Payload}
			d.fixed(&count)
			return count, d.err == nil
		}
	}
	return 0, false
}

func (r *Router) serveGroupCount(ctx context.Context, req *cluster.Request) *cluster.Reply {
	c, rejected := r.servedCoordinator(ctx, req)
	if rejected != nil {
		return rejected
	}
	count, ok := c.GroupCount(ctx)
	if !ok {
		return rejection(c, wire.ErrTransientNotAccepted)
	}
	return &cluster.Reply{Payload: appendFixed(nil, count)}
}
