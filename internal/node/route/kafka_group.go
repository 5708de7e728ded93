package route

import (
	"context"
	"sync"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

type groupCommand struct {
	who     metadata.Subject
	code    wire.Code
	request wire.Request
}

var groupCommandCall = CoordinatorCall[groupCommand, []byte]{
	Code: cluster.CodeKafkaGroup, Large: true, Pinned: true, Early: true, Reply: (*Coder).Bytes,
	EffectOf: func(q groupCommand) command.Effect { return command.EffectOf(q.request) },
	Request: func(c *Coder, q *groupCommand) {
		InHeader(c, &c.Header.User, &q.who.User)
		InHeader(c, &c.Header.Address, &q.who.Address)
		InHeader(c, &c.Header.Groups, &q.who.Groups)
		if c.Fixed(&q.code); c.Decoding() {
			q.request, _ = wire.NewRequest(q.code)
			c.Require(store.IsGroupCommand(q.request))
		}
		c.Message(q.request)
	},
}

// RunGroupCommand has the leader run a user's command on a Kafka group, and decodes the result into reply unless that is nil.
func (c *Coordinator) RunGroupCommand(ctx context.Context, who metadata.Subject, q wire.Request, reply wire.Reply) error {
	payload, err := groupCommandCall.Call(ctx, c, groupCommand{who, q.Code(), q})
	if err != nil || reply == nil {
		return err
	}
	return reply.Decode(payload)
}

func serveGroupCommand(ctx context.Context, c *store.Coordinator, q groupCommand) ([]byte, error) {
	payload, code := c.RunGroupCommand(ctx, q.who, q.request)
	return payload, ErrorOf(code)
}

var groupCountCall = NodeCall[group.ID, uint32]{
	Code: cluster.CodeKafkaGroupCount, Effect: command.Read, Request: GroupInHeader, Reply: Fixed[uint32],
}

// KafkaGroupCount returns the number of Kafka groups. As in [Router.AwaitStats], the last known count stands for a coordinator of which no
// replica answers; without one it fails.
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
		count, known := r.groupCounts.Load(mp.ID)
		if !known {
			return 0, wire.ErrTransientNotAccepted
		}
		total += count.(uint32)
	}
	return total, nil
}

// groupCount waits for the local replica to start, and then asks those that run on other nodes.
func (c *Coordinator) groupCount(ctx context.Context, members []uint8) (count uint32, ok bool) {
	if local := c.Local(); local != nil {
		if count, ok = local.GroupCount(ctx); ok {
			return count, true
		}
	}
	for _, node := range cluster.NodeIDs(members) {
		if node == c.r.cfg.Peers.Self() {
			continue
		}
		if count, ok = groupCountCall.Among(ctx, c.r, []uint64{node}, c.GroupID())[node]; ok {
			return count, true
		}
	}
	return 0, false
}

func (r *Router) serveGroupCount(ctx context.Context, id group.ID) (uint32, error) {
	c, ok := r.find(id).(*Coordinator)
	if !ok {
		return 0, wire.ErrResourceNotFound
	}
	if local := c.Local(); local != nil && local.Running() {
		if count, ok := local.GroupCount(ctx); ok {
			return count, nil
		}
	}
	return 0, wire.ErrTransientNotAccepted
}
