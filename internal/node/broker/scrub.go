package broker

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/scrub"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// scrubCall is the request of [cluster.CodeScrub].
type scrubCall struct {
	Rate int64 // of a new pass; 0 = none is started
}

// getScrub answers 9095.
func getScrub(c *Conn, bound *binding, q *wire.GetScrub) (wire.Reply, error) {
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	return c.b.callScrubbers(c.ctx, q.Node, scrubCall{}), nil
}

// startScrub answers 9096.
func startScrub(c *Conn, bound *binding, q *wire.StartScrub) (wire.Reply, error) {
	if err := c.caller(bound.user).cluster(metadata.ActionManageServers); err != nil {
		return nil, err
	}
	rate := cmp.Or(q.Rate, scrub.DefaultRate)
	if rate < scrub.MinRate || rate > scrub.MaxRate {
		return refuseScrub(wire.ErrInvalidOptionValue, "the rate must be between 64 KiB and 1 TiB per second"), nil
	}
	reply := c.b.callScrubbers(c.ctx, q.Node, scrubCall{Rate: int64(rate)})
	if reply.Refusal.Code == 0 {
		c.audit.change(nil, 0, bound.user, "StartScrub", metadata.ClusterResource(), "target_node", q.Node, "rate", rate)
	}
	return reply, nil
}

func refuseScrub(code wire.ErrorCode, reason string) *wire.ScrubStatus {
	return &wire.ScrubStatus{Refusal: wire.Refusal{Code: code, Reason: reason}}
}

// callScrubbers calls one node, or all if the name is empty. The reply also lists those that do not answer.
func (b *Broker) callScrubbers(ctx context.Context, name string, call scrubCall) *wire.ScrubStatus {
	cat := b.cfg.Metadata.Catalog()
	if !cat.Supports(metadata.Scrub) {
		return refuseScrub(wire.ErrFeatureUnavailable, "this needs Whippet 0.4 or later on every node")
	}
	nodes := slices.DeleteFunc(slices.Clone(placementView{cat, b.cfg.Peers}.members()), func(n metadata.Node) bool {
		return name != "" && n.Name != name
	})
	if len(nodes) == 0 {
		return refuseScrub(wire.ErrResourceNotFound, fmt.Sprintf("node %.100q not found; `whippet cluster info` lists the nodes", name))
	}
	ctx, cancel := context.WithTimeout(ctx, ConditionWait)
	defer cancel()
	reply := &wire.ScrubStatus{Nodes: make([]wire.NodeScrub, len(nodes))}
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			status, err := route.CallNodeJSON[wire.NodeScrub](ctx, b.cfg.Router, cluster.NodeID(n.ID), cluster.CodeScrub, call)
			if status.Node = n.Name; err != nil {
				status.Error = "no answer"
			}
			reply.Nodes[i] = status
		})
	}
	wg.Wait()
	return reply
}

func (b *Broker) serveScrub(_ context.Context, call scrubCall) (wire.NodeScrub, error) {
	if b.cfg.Scrubber == nil {
		return wire.NodeScrub{}, wire.ErrFeatureUnavailable
	}
	if call.Rate > 0 {
		b.cfg.Scrubber.Start(call.Rate)
	}
	s := b.ScrubStatus()
	return wire.NodeScrub{
		Running: s.Running, Rate: uint64(s.Rate), VerifiedBytes: uint64(s.Verified), TotalBytes: uint64(s.Total),
		LastCompleted: s.Completed, Repaired: s.Repaired, DamagedSegments: uint64(len(s.Damage)),
	}, nil
}

// ScrubStatus returns the state of this node's scrub.
func (b *Broker) ScrubStatus() scrub.Status {
	if b.cfg.Scrubber == nil {
		return scrub.Status{}
	}
	return b.cfg.Scrubber.Status()
}

// segmentFindings lists this node's damaged segments.
func (b *Broker) segmentFindings(context.Context) (found []finding) {
	for _, d := range b.ScrubStatus().Damage {
		f, what := finding{Group: d.Group}, "segment "+filepath.Base(d.File)+" is corrupt"
		if d.Group == group.Metadata {
			f.Group, what = 0, "metadata "+what
		}
		if d.NextOffset > d.Offset {
			what += fmt.Sprintf(" at offsets %d to %d", d.Offset, d.NextOffset-1)
		}
		if f.Problem = what + ", and its repair is being retried: see the node's log"; d.NoCopy {
			f.Problem = what + ", and has no intact copy: see docs/operations/troubleshoot.md#corrupt-data"
		}
		found = append(found, f)
	}
	return found
}
