package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// inSyncLimit is how long a follower may lack a committed entry and still be reported as in sync. It includes the announcement.
const inSyncLimit = 8 * time.Second

// follower is a replica under one leader.
type follower struct {
	partition model.Partition
	node      string
	term      uint64
}

// deficit is a committed entry that a follower lacks.
type deficit struct {
	index  uint64
	since  model.Time
	listed bool // the follower was reported as in sync after inSyncLimit
}

// checkInSync fails if a follower was reported as in sync between two views in which it lacked an old entry. It returns the deficits for
// the next call.
func (w *world) checkInSync(ctx context.Context, c *client.Client, v *view, before map[follower]deficit) map[follower]deficit {
	if slices.ContainsFunc(w.members(), func(n *node) bool { return n.impaired.Load() > 0 }) {
		return nil // the leader may not reach the node that reports
	}
	deficits := map[follower]deficit{}
	for p, g := range v.groups {
		for _, state := range g.Followers {
			f := follower{p, v.order[state.Node], g.Term}
			d := before[f]
			switch {
			case state.Match >= d.index:
				d = deficit{index: g.Commit, since: w.now()}
			case d.listed:
				w.fail(model.InSync, "%v: %s is reported as in sync, but has lacked index %d since %v", p, f.node, d.index, d.since)
			case w.now()-d.since > w.stretch(inSyncLimit) && v.nodes[f.node].Reachable:
				d.listed = w.listedInSync(ctx, c, f)
			}
			if state.Match < d.index {
				deficits[f] = d
			}
		}
	}
	return deficits
}

func (w *world) listedInSync(ctx context.Context, c *client.Client, f follower) bool {
	ctx, cancel := context.WithTimeout(ctx, w.stretch(time.Second))
	defer cancel()
	info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{})
	if err != nil {
		return false
	}
	topic, err := c.DescribeKafkaTopic(ctx, w.topic(f.partition.Topic).kafkaName())
	i := slices.IndexFunc(info.Nodes, func(n wire.NodeInfo) bool { return n.Name == f.node })
	return err == nil && i >= 0 && slices.ContainsFunc(topic.Partitions, func(p wire.KafkaPartition) bool {
		return p.ID == f.partition.ID && p.Leader != wire.NoNode && slices.Contains(p.InSync, info.Nodes[i].BrokerID)
	})
}
