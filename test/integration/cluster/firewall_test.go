package server

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// The primary's heartbeats still arrive, so its followers see no reason for an election.
func TestPrimaryBehindAnInboundFirewallIsReplaced(t *testing.T) {
	t.Parallel()
	for _, phase := range []time.Duration{0, 350 * time.Millisecond, 700 * time.Millisecond} { // of raft's own quorum check
		t.Run(fmt.Sprint(phase), func(t *testing.T) {
			runFailoverRig(t, 1, func(r *failoverRig) {
				c := r.connect(2)
				time.Sleep(2*time.Second + phase) // virtual
				r.blockInbound(true)
				defer r.blockInbound(false)
				time.Sleep(1800 * time.Millisecond) // which leaves clients the rest of the stall bound
				status, err := c.ClusterStatus(r.ctx, true)
				if err != nil {
					r.t.Fatal(err)
				}
				if primary := status.Groups[0].Primary; primary == wire.NoNode || status.Nodes[primary].Name == "n1" {
					r.t.Errorf("no other node leads: %+v", status.Groups[0])
				}
			})
		})
	}
}

// The leader's heartbeats still arrive, so the follower keeps its leader, which it can ask nothing.
func TestSessionLeavesAFollowerBehindAnOutboundFirewall(t *testing.T) {
	t.Parallel()
	runFailoverRig(t, 1, func(r *failoverRig) {
		c := r.connect(2)
		for _, to := range []int{1, 3} {
			r.net.Block(hostOf(2), hostOf(to), true)
			defer r.net.Block(hostOf(2), hostOf(to), false)
		}
		r.await("the cut", r.fleet.running[2].cutOff)
		ctx, cancel := context.WithTimeout(r.ctx, 2*time.Second)
		defer cancel()
		if _, err := c.CreateStream(ctx, "later"); err != nil {
			r.t.Fatal(err)
		}
	})
}
