package client

import (
	"slices"
	"testing"
	"time"
)

func TestRouterFollowsTheRoster(t *testing.T) {
	t.Parallel()
	bubble(t, 3, 1, func(t *testing.T, s *fakeCluster) {
		all := s.nodes
		resize := func(n int) {
			s.set(func() { s.nodes = all[:n] })
			time.Sleep((rosterHeartbeats + 1) * DefaultHeartbeatInterval) // in virtual time
		}
		s.move(0, 0)
		resize(1)
		c, w := s.connect(0, func(o *Options) { o.HeartbeatInterval = DefaultHeartbeatInterval })
		defer s.close(c, w)
		sendTo(t, c, 0, "alone")
		session := c.router.coordinator()

		resize(3)
		s.move(0, 2)
		sendTo(t, c, 0, "grown")
		if st := c.RouterStats(); !st.Routing || st.Nodes != 3 || s.refusals() != 0 {
			t.Errorf("after nodes were added: %+v, %d refusals", st, s.refusals())
		}

		s.move(0, 1)
		s.kill(2)
		resize(2)
		sendTo(t, c, 0, "shrunk")
		if got := s.payloads(0); !slices.Equal(got, []string{"alone", "grown", "shrunk"}) || len(c.router.topology.addresses()) != 2 {
			t.Errorf("sent %q; the client knows %v", got, c.router.topology.addresses())
		}
		if c.router.coordinator() != session {
			t.Error("the client has reconnected")
		}
	})
}

func TestIdleClientOfOneNodeLearnsOfOthersWithinAHeartbeat(t *testing.T) {
	t.Parallel()
	bubble(t, 3, 1, func(t *testing.T, s *fakeCluster) {
		all := s.nodes
		s.move(0, 0)
		s.set(func() { s.nodes, s.forwarding = all[:1], true })
		c, w := s.connect(0, func(o *Options) { o.HeartbeatInterval = DefaultHeartbeatInterval })
		defer s.close(c, w)
		s.set(func() { s.nodes = all })
		time.Sleep(DefaultHeartbeatInterval + time.Second) // in virtual time
		if st := c.RouterStats(); !st.Routing || st.Nodes != 3 {
			t.Errorf("after nodes were added: %+v", st)
		}
	})
}

// The nodes that a client knows may be removed or hang soon after others were added.
func TestIdleClientLearnsOfAddedNodeWithinAHeartbeat(t *testing.T) {
	t.Parallel()
	for _, known := range []int{1, 2} {
		bubble(t, 3, 1, func(t *testing.T, s *fakeCluster) {
			all := s.nodes
			s.move(0, 0)
			s.set(func() { s.nodes = all[:known] })
			c, w := s.connect(0, func(o *Options) { o.HeartbeatInterval = DefaultHeartbeatInterval })
			defer s.close(c, w)
			s.set(func() { s.nodes, s.commit = all, s.commit+1 })
			time.Sleep(DefaultHeartbeatInterval + time.Second) // in virtual time
			if st := c.RouterStats(); st.Nodes != 3 {
				t.Errorf("after a cluster of %d has grown: %+v", known, st)
			}
		})
	}
}
