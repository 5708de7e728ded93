package server

import (
	"testing"
	"time"
)

// During an election the session's node has no metadata leader for a moment. That must not cost the client its group memberships.
func TestGoClientKeepsSessionWhenMetadataLeaderFails(t *testing.T) {
	t.Parallel()
	for name, inject := range map[string]func(*failoverRig, int){"hung": (*failoverRig).hang, "isolated": (*failoverRig).isolate} {
		t.Run(name, func(t *testing.T) {
			runFailoverRig(t, 1, func(r *failoverRig) {
				meters := r.startWorkload(3)
				inject(r, 1)
				time.Sleep(clientStallLimit) // virtual
				for node := 1; node <= 3; node++ {
					r.cutLinks(false, node, node%3+1)
				}
				time.Sleep(clientStallLimit) // virtual: the former leader returns
				r.expectNoStall(meters, clientStallLimit)
				if n := r.moves.Load(); n != 0 {
					r.t.Errorf("%d sessions moved", n)
				}
			})
		})
	}
}
