package cluster

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// This is the procedure of docs/operations/lost-quorum.md. The voter n1 misses a change that the learner n4 has.
func TestMetadataIsRecoveredFromLearner(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First)
		for i := 2; i <= 4; i++ {
			f.Start(i, fleet.Joining(1))
			f.Settle()
		}
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Stop(1)
		f.With(2, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateStream(ctx, "missed")
			return err
		})
		f.Wipe(2, 3)
		f.Start(1, fleet.First)
		f.Start(2, fleet.Joining(1))
		named := func(obstacle string) {
			f.Await(obstacle, func() bool { return strings.Contains(f.Running[2].RecoveryObstacle(), obstacle) })
		}
		named("start n3, with an empty data directory")
		f.Start(3, fleet.Joining(1))
		named(`stop n4 and n2, replace the directory "metadata" of n2`)

		f.Stop(4)
		f.Stop(2)
		f.CopyDirBetweenDisks(4, 2, filepath.Join(fleet.DataDir, "metadata"))
		f.Start(4, fleet.Joining(1))
		f.Start(2, fleet.Joining(1))
		f.Settle()
		f.Expect(3, "a")
		if f.Running[1].Catalog().Stream(wire.Name("missed")) == nil {
			t.Error("the learner's change is lost")
		}
	})
}
