package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/vfs"
	"github.com/whippetmq/whippet/wire"
)

// What somebody sees who watches the cluster. It is asked for every few seconds, so it costs little: nothing here reads a log, and
// only nodeActivity asks the other nodes.

// nodeActivity answers 9008.
func (c *Conn) nodeActivity(bound *binding, _ *wire.GetNodeActivity) (wire.Reply, error) {
	reply, err := c.clusterStatus(bound, &wire.ClusterStatus{})
	if err != nil {
		return nil, err
	}
	self := c.b.cfg.Peers.Self() - 1
	out := &wire.NodeActivities{Answering: uint32(self)}
	for _, st := range reply.(*wire.ClusterStatusReply).Nodes {
		out.Nodes = append(out.Nodes, wire.NodeActivity{NodeState: st})
	}
	ctx, cancel := context.WithTimeout(c.ctx, followWait)
	defer cancel()
	wait := c.b.cfg.Router.Broadcast(ctx, cluster.Request{Code: cluster.CodeFigures}, func(node uint64, payload []byte) {
		var f wire.NodeFigures
		if f.Decode(payload) == nil { // an older node does not know them
			out.Nodes[node-1].Figures = &f
		}
	})
	out.Nodes[self].Figures = c.b.ownFigures()
	wait()
	return out, nil
}

// ownFigures gathers what this node tells of itself.
func (b *Broker) ownFigures() *wire.NodeFigures {
	received, delivered, replicas := b.meters.received.sum(), b.meters.delivered.sum(), b.cfg.Store.Metrics()
	f := &wire.NodeFigures{
		ReceivedMessages: received.Messages, ReceivedBytes: received.Bytes,
		DeliveredMessages: delivered.Messages, DeliveredBytes: delivered.Bytes, Primaries: uint32(replicas.Leads),
		CPU: uint64(ownCPU() * 1e6), Memory: kib(fields("/proc/self/status")["VmRSS"]), DiskFull: replicas.DiskFull,
	}
	f.DiskFree, f.Disk, _ = vfs.OS().Free(b.cfg.DataDir) // zero when it cannot be told
	if i, known := slices.BinarySearch(b.meters.codes, wire.CodeSendMessages); known {
		took := b.meters.took[i].Read()
		f.Sends = append(took.Buckets[:], took.Count)
	}
	for _, c := range b.connections() {
		if c.Bound() {
			f.Sessions++
		}
	}
	return f
}

// topicActivity answers 9009.
func (c *Conn) topicActivity(bound *binding, _ *wire.GetTopicActivity) (wire.Reply, error) {
	out := &wire.TopicActivities{}
	cat := c.b.cfg.Metadata.Catalog()
	for s := range cat.Streams() {
		a := wire.StreamActivity{ID: s.ID, Name: s.Name}
		for t := range s.Topics() {
			if cat.Allows(bound.user, metadata.RulePollRouting, s.ID, t.ID) {
				a.Topics = append(a.Topics, c.b.activity(t, cat.Allows(bound.user, metadata.RuleReadTopic, s.ID, t.ID)))
			}
		}
		if len(a.Topics) > 0 || cat.Allows(bound.user, metadata.RuleReadTopics, s.ID, 0) {
			out.Streams = append(out.Streams, a)
		}
	}
	return out, nil
}

func (b *Broker) activity(t *metadata.Topic, readable bool) wire.TopicActivity {
	a := wire.TopicActivity{ID: t.ID, Name: t.Name, Primaries: make([]uint32, len(t.Partitions)), Readable: readable}
	groups := t.Groups()
	if readable {
		for _, g := range groups {
			a.Groups = append(a.Groups, wire.GroupActivity{Name: g.Name})
		}
	}
	for i, mp := range t.Partitions {
		part := b.cfg.Store.Partition(t, mp)
		if part == nil || !part.Running() {
			a.Primaries[i] = wire.NoNode
			continue
		}
		a.Primaries[i] = uint32(part.Leadership().Leader) - 1 // nobody is 0, and becomes NoNode
		if !readable {
			continue
		}
		st := part.Stats()
		a.Messages += st.Messages
		a.Bytes += st.Bytes
		a.Appended += st.NextOffset
		for k := range a.Groups {
			a.Groups[k].Behind += part.GroupLag(st, groups[k].ID)
		}
	}
	return a
}
