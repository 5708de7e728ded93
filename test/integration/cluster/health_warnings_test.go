package server

import (
	"context"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/wire"
)

func TestGrowingClusterWarnsOfTwoVotersAndStaysHealthy(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i, role := range []func(*Config){first, joining(1), joining(1)} {
			size := i + 1
			f.start(size, role)
			f.settle()
			f.await("the voters", func() bool { return len(f.running[size].Store.Metadata().Voters()) == size })
			awaitLinks(f)
			f.with(size, func(ctx context.Context, c *client.Client) error {
				info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
				if err != nil {
					return err
				}
				health := schema.ClusterHealthOf(info)
				warned := strings.Contains(caseOf(health, "two_voters").Text, "both n1 and n2 are needed")
				if !health.Healthy || warned != (size == 2) {
					t.Errorf("with %d nodes: %+v", size, health)
				}
				return nil
			})
		}
	})
}
