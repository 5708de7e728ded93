package advice

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// deafToHealthChecks gets no findings from node 3.
type deafToHealthChecks struct{ cluster.Peers }

func (p deafToHealthChecks) Ask(ctx context.Context, to uint64, r *cluster.Request) (*cluster.Reply, error) {
	if to == 3 && r.Code == cluster.CodeFindings {
		return nil, os.ErrDeadlineExceeded
	}
	return p.Peers.Ask(ctx, to, r)
}

func TestHealthNamesTheHungDiskOfANodeThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	l := readLibrary(t)
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		o := newOperator(f, 3, l)
		others := o.Option
		o.Option = func(node int) fleet.Option {
			return func(s *fleet.Setup) {
				others(node)(s)
				s.WrapPeers = func(p cluster.Peers) cluster.Peers { return deafToHealthChecks{p} }
			}
		}
		o.Stop(1)
		o.restart(1)
		o.awaitFinding(diagnosis.NodeProblem, "n3: the node did not answer")
		o.delayDisk(3, time.Hour)
		defer o.undo()
		o.load(o.Admin, 1)
		o.awaitFinding(diagnosis.NodeProblem, "n3: the disk hangs")
	})
}
