package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// The primary's heartbeats still arrive, so its followers see no reason for an election.
func TestPrimaryBehindAnInboundFirewallIsReplaced(t *testing.T) {
	t.Parallel()
	for _, phase := range []time.Duration{0, 350 * time.Millisecond, 700 * time.Millisecond} { // of raft's own quorum check
		t.Run(fmt.Sprint(phase), func(t *testing.T) {
			fleet.RunFailoverRig(t, 1, func(r *fleet.FailoverRig) {
				c := r.Connect(2)
				time.Sleep(2*time.Second + phase) // virtual
				r.BlockInbound(true)
				defer r.BlockInbound(false)
				time.Sleep(1800 * time.Millisecond) // which leaves clients the rest of the stall bound
				status, err := c.ClusterStatus(r.Ctx, true)
				if err != nil {
					r.T.Fatal(err)
				}
				if primary := status.Groups[0].Primary; primary == wire.NoNode || status.Nodes[primary].Name == "n1" {
					r.T.Errorf("no other node leads: %+v", status.Groups[0])
				}
			})
		})
	}
}

// The leader's heartbeats still arrive, so the follower keeps its leader, which it can ask nothing.
func TestSessionLeavesAFollowerBehindAnOutboundFirewall(t *testing.T) {
	t.Parallel()
	fleet.RunFailoverRig(t, 1, func(r *fleet.FailoverRig) {
		c := r.Connect(2)
		for _, to := range []int{1, 3} {
			r.Net.Block(fleet.HostOf(2), fleet.HostOf(to), true)
			defer r.Net.Block(fleet.HostOf(2), fleet.HostOf(to), false)
		}
		r.Await("the cut", r.Fleet.Running[2].CutOff)
		ctx, cancel := context.WithTimeout(r.Ctx, 2*time.Second)
		defer cancel()
		if _, err := c.CreateStream(ctx, "later"); err != nil {
			r.T.Fatal(err)
		}
	})
}
