package simulation

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// storeCut is an outage of the store for one node.
type storeCut struct {
	node  *node
	hangs bool
}

func (c *storeCut) begin() (end func()) {
	link := c.node.w.bucket.linkOf(c.node)
	link.SetFaults(simstore.Faults{Down: !c.hangs, Hang: c.hangs})
	return func() { link.SetFaults(simstore.Faults{}) }
}

func (b *bucket) linkOf(n *node) *simstore.Link {
	link, _ := b.links.LoadOrStore(n, simstore.NewLink(nil))
	return link.(*simstore.Link)
}

// cutNodeFromStore takes one node's access away, now and again in the last phase.
func cutNodeFromStore(s *step) bool {
	cut := &storeCut{s.node, oneIn(s.rng, 2)}
	s.bucket.lastCut.Store(cut)
	defer cut.begin()()
	s.last()
	return true
}

// despiteStoreCut runs a check during an outage of one node that does not end by itself, if a step has asked for that.
func (w *world) despiteStoreCut(check func()) {
	if w.bucket != nil && len(w.members()) > 1 {
		if cut := w.bucket.lastCut.Load(); cut != nil {
			defer cut.begin()()
		}
	}
	check()
}

// loseLocalObject raises the local retention once the cluster has recovered, and loses an object for good whose segment is local. The
// cluster must replace it without an offload.
func loseLocalObject(s *step) bool {
	t := s.topic
	if t.tiering == nil {
		return false
	}
	var previous string // another step may have changed it
	readLocalAge := func(ctx context.Context, c *client.Client) error {
		described, err := c.KafkaTopicOf(ctx, t.stream, t.name)
		if err != nil {
			return err
		}
		for _, config := range described.Configs {
			if config.Name == wire.OptLocalRetentionMs {
				previous = config.Value
			}
		}
		return nil
	}
	setLocalAge := func(age string) bool {
		return s.insist("set the local retention of "+t.name, func(ctx context.Context, c *client.Client) error {
			return c.UpdateTopic(ctx, t.stream, t.name, t.name, wire.Options{}.Set(wire.OptLocalRetentionMs, wire.StringValue(age)))
		})
	}
	s.afterRecovery(func() {
		p := t.partition(0)
		if s.ctx.Err() != nil || s.history.MayFail(p) || !s.insist("read the local retention of "+t.name, readLocalAge) || !setLocalAge("-2") {
			return
		}
		defer setLocalAge(previous)
		sleep(s.ctx, 4*tieredSegmentAge)
		c := s.newClient(s.reachable()...)
		defer s.closeClient(c)
		var status wire.TieredPartition
		if s.describeLocal(c, p, &status); status.LocalStart >= status.UploadedEnd {
			return
		}
		end := status.UploadedEnd
		lost := slices.DeleteFunc(s.bucket.objects(), func(o tier.Name) bool { return o.Next != end || !s.bucket.belongsTo(o, p) })
		for _, name := range lost {
			s.bucket.Lose(s.bucket.nameOf(name))
			s.saw("lost an object")
		}
		why := s.await(offloadLimit, func() string {
			replaced := slices.ContainsFunc(lost, func(o tier.Name) bool { return s.bucket.holds(s.bucket.nameOf(o)) })
			if s.describeLocal(c, p, &status); len(lost) == 0 || replaced || status.Start >= end {
				return ""
			}
			return fmt.Sprint(lost)
		})
		if why != "" {
			s.fail(model.TieringProgress, "%v: a lost object is not uploaded again from its local segment: %s", p, why)
		}
	})
	return true
}

func (b *bucket) belongsTo(o tier.Name, p model.Partition) bool {
	name := b.nameOf(o)
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.uploads[name] != nil && b.uploads[name].partition == p
}
