package simulation

import (
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// checkPrimariesKnown fails if the step's node keeps telling Kafka's clients that a partition has no leader, although a ready node leads
// it. Any other step excuses that.
func (s *step) checkPrimariesKnown() {
	c := s.newClient(s.node)
	defer s.closeClient(c)
	if why := s.await(8*time.Second, func() string {
		s.mu.Lock()
		alone := len(s.active) == 1
		s.mu.Unlock()
		ctx, cancel := context.WithTimeout(s.ctx, s.stretch(4*time.Second)) // the node waits for a primary
		defer cancel()
		if !alone || c.Connect(ctx) != nil {
			return ""
		}
		topic, err := c.DescribeKafkaTopic(ctx, s.topic.kafkaName())
		if err != nil {
			return ""
		}
		v := s.view.Load()
		for _, p := range topic.Partitions {
			primary := v.primaries[s.topic.partition(p.ID)]
			serves := primary != "" && v.conditions[primary] == wire.NodeReady && canCommit(v.groups[s.topic.partition(p.ID)])
			if p.Leader == wire.NoNode && serves && s.now()-v.at < 10*time.Second {
				return fmt.Sprintf("%v: %s names no primary, but %s leads", s.topic.partition(p.ID), s.node.name, primary)
			}
		}
		return ""
	}); why != "" && s.ctx.Err() == nil {
		s.fail(model.NoStall, "%s", why)
	}
}

// canCommit reports whether a majority of a group has the leader's committed entries. The winner of a recovery election cannot serve
// before that.
func canCommit(g wire.GroupState) bool {
	copies := 1
	for _, f := range g.Followers {
		if f.Match >= max(g.Commit, 1) {
			copies++
		}
	}
	return 2*copies > 1+len(g.Followers)
}
