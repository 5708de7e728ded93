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
			if p.Leader == wire.NoNode && v.conditions[primary] == wire.NodeReady && primary != "" && s.now()-v.at < 10*time.Second {
				return fmt.Sprintf("%v: %s names no primary, but %s leads", s.topic.partition(p.ID), s.node.name, primary)
			}
		}
		return ""
	}); why != "" && s.ctx.Err() == nil {
		s.fail(model.NoStall, "%s", why)
	}
}
