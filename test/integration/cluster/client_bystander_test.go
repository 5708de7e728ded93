package cluster

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// During an election the session's node has no metadata leader for a moment. That must not cost the client its group memberships.
func TestGoClientKeepsSessionWhenMetadataLeaderFails(t *testing.T) {
	t.Parallel()
	for name, inject := range map[string]func(*fleet.FailoverRig, int){"hung": (*fleet.FailoverRig).Hang,
		"isolated": (*fleet.FailoverRig).Isolate} {
		t.Run(name, func(t *testing.T) {
			fleet.RunFailoverRig(t, 1, func(r *fleet.FailoverRig) {
				meters := r.StartWorkload(3)
				inject(r, 1)
				time.Sleep(fleet.ClientStallLimit) // virtual
				for node := 1; node <= 3; node++ {
					r.CutLinks(false, node, node%3+1)
				}
				time.Sleep(fleet.ClientStallLimit) // virtual: the former leader returns
				r.ExpectNoStall(meters, fleet.ClientStallLimit)
				if n := r.Moves.Load(); n != 0 {
					r.T.Errorf("%d sessions moved", n)
				}
			})
		})
	}
}
