package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestGrowingClusterWarnsOfTwoVotersAndStaysHealthy(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i, role := range []func(*server.Config){fleet.First, fleet.Joining(1), fleet.Joining(1)} {
			size := i + 1
			f.Start(size, role)
			f.Settle()
			f.Await("the voters", func() bool { return len(f.Running[size].Store.Metadata().Voters()) == size })
			awaitLinks(f)
			f.With(size, func(ctx context.Context, c *client.Client) error {
				info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
				if err != nil {
					return err
				}
				health := apijson.ClusterHealthOf(info)
				warned := strings.Contains(fleet.CaseOf(health, "two_voters").Text, "both n1 and n2 are needed")
				if !health.Healthy || warned != (size == 2) {
					t.Errorf("with %d nodes: %+v", size, health)
				}
				return nil
			})
		}
	})
}
