package server

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// This is the procedure of docs/operations/lost-quorum.md. The voter n1 misses a change that the learner n4 has.
func TestMetadataIsRecoveredFromLearner(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first)
		for i := 2; i <= 4; i++ {
			f.start(i, joining(1))
			f.settle()
		}
		f.createTopic(1)
		f.send(1, "a")
		f.stop(1)
		f.with(2, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateStream(ctx, "missed")
			return err
		})
		f.wipe(2, 3)
		f.start(1, first)
		f.start(2, joining(1))
		named := func(obstacle string) {
			f.await(obstacle, func() bool { return strings.Contains(f.running[2].RecoveryObstacle(), obstacle) })
		}
		named("start n3, with an empty data directory")
		f.start(3, joining(1))
		named(`stop n4 and n2, replace the directory "metadata" of n2`)

		f.stop(4)
		f.stop(2)
		f.copyDirBetweenDisks(4, 2, filepath.Join(dataDir, "metadata"))
		f.start(4, joining(1))
		f.start(2, joining(1))
		f.settle()
		f.expect(3, "a")
		if f.running[1].Catalog().Stream(wire.Name("missed")) == nil {
			t.Error("the learner's change is lost")
		}
	})
}
