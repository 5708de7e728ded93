package route

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Coordinator is a coordinator of Kafka consumer groups, wherever its replicas are.
type Coordinator struct {
	r   *Router
	ref metadata.GroupRef
}

// Coordinator returns one of the catalog's coordinators, never nil.
func (r *Router) Coordinator(mp metadata.Partition) *Coordinator {
	return &Coordinator{r, metadata.CoordinatorRef(mp)}
}

// GroupID returns the id of the coordinator's Raft group.
func (c *Coordinator) GroupID() group.ID { return c.ref.Group() }

// Local is [Partition.Local] for a coordinator.
func (c *Coordinator) Local() *store.Coordinator {
	if mp, exists := c.placement(); exists {
		return c.r.cfg.Store.LocalCoordinator(mp)
	}
	return nil
}

// Leader is [Partition.Leader] for a coordinator.
func (c *Coordinator) Leader() cluster.Hint { return c.r.leaderOf(c) }

// Leadership implements Group.
func (c *Coordinator) Leadership() store.Leadership { return c.r.leadership(c) }

// Sole implements Group.
func (c *Coordinator) Sole() bool {
	local := c.Local()
	return local != nil && local.Sole()
}

func (c *Coordinator) replica() *store.Replica {
	if local := c.Local(); local != nil {
		return &local.Replica
	}
	return nil
}

func (c *Coordinator) placement() (metadata.Partition, bool) {
	return c.r.cfg.Store.Catalog().Lookup(c.ref)
}

func (c *Coordinator) request(code wire.Code, body []byte) *cluster.Request {
	position := c.r.cfg.Store.Catalog().Index()
	return &cluster.Request{Operation: wire.OpNonReplicated, Code: code, Group: c.GroupID(), Position: position, Body: body}
}

// Leaderless reports whether the coordinator has had no leader for as long as an election may take. It is false if ctx ends first.
func (c *Coordinator) Leaderless(ctx context.Context) bool {
	waiting, cancel := context.WithTimeout(ctx, store.StartWait)
	defer cancel()
	_, code := c.askLeaderForOffsets(waiting, store.OffsetQuery{Sample: true})
	return code == wire.ErrTransientNotAccepted && waiting.Err() != nil && ctx.Err() == nil
}

// FindLogs returns [store.Replica.HasLog] by replica ID. It omits the nodes that do not answer or do not know yet.
func (c *Coordinator) FindLogs(ctx context.Context) map[uint8]bool {
	ctx, cancel := context.WithTimeout(ctx, queryRound)
	defer cancel()
	mp, _ := c.placement()
	peers, holders, logs := c.r.cfg.Peers, mp.Holders(), map[uint8]bool{}
	for i, node := range cluster.NodeIDs(holders) {
		var reply *cluster.Reply
		var err error
		switch req := c.request(cluster.CodeCoordinatorLog, nil); {
		case node == peers.Self():
			reply = c.r.serveCoordinatorLog(ctx, req)
		case peers.Alive(node):
			reply, err = peers.Ask(ctx, node, req)
		default:
			continue
		}
		if statusOf(reply, err) == 0 && len(reply.Payload) == 1 {
			logs[holders[i]] = reply.Payload[0] != 0
		}
	}
	return logs
}

func (r *Router) serveCoordinatorLog(ctx context.Context, req *cluster.Request) *cluster.Reply {
	if !r.cfg.Store.AwaitMetadata(ctx, req.Position) {
		return cluster.Refusal(cluster.Hint{})
	}
	c, ok := r.find(req.Group).(*Coordinator)
	if !ok {
		return &cluster.Reply{Status: wire.ErrResourceNotFound}
	}
	mp, _ := c.placement()
	if local := r.cfg.Store.Coordinator(mp); local != nil {
		if has, known := local.HasLog(); known {
			return &cluster.Reply{Payload: appendFixed(nil, has)}
		}
	}
	return cluster.Refusal(cluster.Hint{})
}

// servedCoordinator returns the local replica of the coordinator that a request addresses, and otherwise the rejection.
func (r *Router) servedCoordinator(ctx context.Context, req *cluster.Request) (*store.Coordinator, *cluster.Reply) {
	if !r.cfg.Store.AwaitMetadata(ctx, req.Position) {
		return nil, cluster.Refusal(cluster.Hint{})
	}
	c, ok := r.find(req.Group).(*Coordinator)
	if !ok {
		return nil, &cluster.Reply{Status: wire.ErrResourceNotFound}
	}
	if local := c.Local(); local != nil && local.Running() {
		return local, nil
	}
	return nil, cluster.Refusal(c.Leader())
}

// RestoreOffset has a coordinator's leader commit the one offset of m, which is that of a Kafka group.
func (r *Router) RestoreOffset(ctx context.Context, c *Coordinator, m *wire.RestoreMessages) wire.ErrorCode {
	var status wire.ErrorCode
	_, code := r.retry(ctx, call{
		group: c, need: Leader, request: c.request(cluster.CodeRestoreOffset, m.Append(nil)),
		local: func() bool {
			status = wire.ErrTransientNotAccepted
			if local := c.Local(); local != nil {
				status = local.Restore(ctx, m)
			}
			return status != wire.ErrTransientNotAccepted
		},
	})
	if code == 0 && status != wire.ErrTransientNotAccepted {
		return status
	}
	return code
}

func (r *Router) serveRestoreOffset(ctx context.Context, req *cluster.Request) *cluster.Reply {
	var m wire.RestoreMessages
	if m.Decode(req.Body) != nil {
		return invalidRequest()
	}
	c, rejected := r.servedCoordinator(ctx, req)
	if rejected != nil {
		return rejected
	}
	if code := c.Restore(ctx, &m); code != 0 {
		return rejection(c, code)
	}
	return &cluster.Reply{}
}

// KafkaOffsets returns the offsets of Kafka groups in a topic, or in all topics if t is nil, sorted by group. If a coordinator cannot be
// reached within store.SyncWait, it returns an error with the offsets of the others.
func (r *Router) KafkaOffsets(ctx context.Context, t *metadata.Topic) ([]store.KafkaOffset, error) {
	return r.kafkaOffsets(ctx, store.OffsetQuery{Topic: t})
}

// SampleKafkaOffsets is KafkaOffsets for all topics, as far as the replicas have applied them. It wakes no idle coordinator.
func (r *Router) SampleKafkaOffsets(ctx context.Context) ([]store.KafkaOffset, error) {
	return r.kafkaOffsets(ctx, store.OffsetQuery{Sample: true})
}

func (r *Router) kafkaOffsets(ctx context.Context, q store.OffsetQuery) ([]store.KafkaOffset, error) {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	coordinators := r.cfg.Store.Catalog().Coordinators()
	found, failures := make([][]store.KafkaOffset, len(coordinators)), make([]error, len(coordinators))
	var wg sync.WaitGroup
	for i, mp := range coordinators {
		wg.Go(func() { found[i], failures[i] = r.Coordinator(mp).offsets(ctx, q) })
	}
	wg.Wait()
	offsets := slices.Concat(found...)
	slices.SortFunc(offsets, func(a, b store.KafkaOffset) int { return cmp.Compare(a.Lag.Name, b.Lag.Name) })
	return offsets, cmp.Or(failures...)
}

// askLeaderForOffsets returns no reply if this node is the leader. The body of cluster.CodeKafkaOffsets is empty, or stream u32 and
// topic u32, or one byte for a sample. The reply has a block with a wire.Lags, and then the store.Key of each entry.
func (c *Coordinator) askLeaderForOffsets(ctx context.Context, q store.OffsetQuery) (*cluster.Reply, wire.ErrorCode) {
	req := c.request(cluster.CodeKafkaOffsets, nil)
	if req.Large = true; q.Topic != nil {
		req.Body = le.AppendUint32(le.AppendUint32(nil, q.Topic.Stream), q.Topic.ID)
	} else if q.Sample {
		req.Body = []byte{1}
	}
	return c.r.retry(ctx, call{group: c, need: ReadyLeader, request: req, effect: command.Read})
}

// offsets asks the local replica, or else the leader.
func (c *Coordinator) offsets(ctx context.Context, q store.OffsetQuery) ([]store.KafkaOffset, error) {
	if local := c.Local(); local != nil {
		if offsets, err := local.KafkaOffsets(ctx, q); err == nil || local.Serves() {
			return offsets, err
		}
	}
	reply, code := c.askLeaderForOffsets(ctx, q)
	if code != 0 || reply == nil {
		return nil, cmp.Or(code, wire.ErrTransientNotAccepted)
	}
	var lags wire.Lags
	d := decoder{rest: reply.Payload}
	if lags.Decode(d.block()) != nil {
		return nil, wire.ErrInvalidCommand
	}
	offsets := make([]store.KafkaOffset, len(lags.Lags))
	for i := range offsets {
		d.fixed(&offsets[i].Partition)
		offsets[i].Lag = lags.Lags[i]
	}
	return offsets, d.status()
}

func (r *Router) serveKafkaOffsets(ctx context.Context, req *cluster.Request) *cluster.Reply {
	c, rejected := r.servedCoordinator(ctx, req)
	if rejected == nil {
		rejected = rejectUnlessLeader(ctx, &c.Replica)
	}
	if rejected != nil {
		return rejected
	}
	var t *metadata.Topic
	if len(req.Body) == 8 {
		if _, t = r.cfg.Store.Catalog().Topic(wire.ID(le.Uint32(req.Body)), wire.ID(le.Uint32(req.Body[4:]))); t == nil {
			return &cluster.Reply{Status: wire.ErrTopicIdNotFound}
		}
	}
	offsets, err := c.KafkaOffsets(ctx, store.OffsetQuery{Topic: t, Sample: len(req.Body) == 1})
	if err != nil {
		return rejection(c, err)
	}
	var lags wire.Lags
	var keys []byte
	for _, o := range offsets {
		lags.Lags, keys = append(lags.Lags, o.Lag), appendFixed(keys, o.Partition)
	}
	return &cluster.Reply{Payload: append(appendBlock(nil, lags.Append(nil)), keys...)}
}
