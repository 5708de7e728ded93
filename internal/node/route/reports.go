package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Report is a primary's description of its group.
type Report struct {
	cluster.GroupReport

	Node uint64
}

// reportsCall takes a filter: none, a replica id u8, or stream u32 and topic u32.
var reportsCall = NodeCall[[]byte, []cluster.GroupReport]{
	Code: cluster.CodeGroups, Effect: command.Read, Request: (*Coder).Bytes, Bare: true,
	Reply: func(c *Coder, reports *[]cluster.GroupReport) {
		b := cluster.AppendReports(nil, *reports)
		if c.Bytes(&b); c.Decoding() {
			var err error
			*reports, err = cluster.DecodeReports(b)
			c.Require(err == nil)
		}
	},
}

// CollectReports asks all nodes about the partitions that they lead. The newest term wins.
func (r *Router) CollectReports(ctx context.Context) map[group.ID]Report {
	return r.collectReports(ctx, cluster.Positions(r.cfg.Peers), nil)
}

// CollectFollowedReports asks the other nodes about the partitions of which this one has a replica.
func (r *Router) CollectFollowedReports(ctx context.Context) map[group.ID]Report {
	return r.collectReports(ctx, r.cfg.Peers.Others(), []byte{uint8(r.cfg.Peers.Self() - 1)})
}

// CollectTopicReports asks all nodes about the partitions of one topic.
func (r *Router) CollectTopicReports(ctx context.Context, t *metadata.Topic) map[group.ID]Report {
	return r.collectReports(ctx, cluster.Positions(r.cfg.Peers), le.AppendUint32(le.AppendUint32(nil, t.Stream), t.ID))
}

func (r *Router) collectReports(ctx context.Context, nodes []uint64, filter []byte) map[group.ID]Report {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	all := map[group.ID]Report{}
	for node, reports := range reportsCall.Among(ctx, r, nodes, filter) {
		for _, report := range reports {
			if old, ok := all[report.Group]; !ok || report.Term > old.Term {
				all[report.Group] = Report{report, node}
			}
		}
	}
	return all
}

func (r *Router) serveReports(ctx context.Context, filter []byte) ([]cluster.GroupReport, error) {
	cat := r.cfg.Store.Catalog()
	return r.cfg.Store.Reports(ctx, func(k store.Key) bool {
		if len(filter) == 1 { // a replica id
			_, mp, _ := k.Find(cat)
			return mp.Holds(filter[0])
		}
		return len(filter) != 8 || k.Stream == le.Uint32(filter) && k.Topic == le.Uint32(filter[4:])
	}), nil
}
