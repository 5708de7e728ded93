package protocol

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// With four nodes, each partition is trimmed through its primary, a follower and a node without a replica.
func TestTrimAndHealthThroughEveryNode(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const nodes = 4
		f.Grow(nodes)
		for i := 1; i <= nodes; i++ {
			f.Send(i, "b")
			f.With(i, func(ctx context.Context, c *client.Client) error {
				for p := range uint32(fleet.JoinPartitions) {
					if start, err := c.DeleteRecords(ctx, "s.t", p, uint64(i)); err != nil || start != uint64(i) {
						return fmt.Errorf("partition %d starts at %d, want %d: %w", p, start, i, err)
					}
					if _, err := c.DeleteRecords(ctx, "s.t", p, 100); !errors.Is(err, wire.ErrInvalidOffset) {
						return fmt.Errorf("beyond the end of partition %d: %w", p, err)
					}
				}
				return nil
			})
		}
		f.Expect(1, "b")

		var (
			topic *wire.KafkaTopic
			info  *wire.ClusterInfo
		)
		look := func() apijson.ClusterHealth {
			f.With(1, func(ctx context.Context, c *client.Client) (err error) {
				if topic, err = c.DescribeKafkaTopic(ctx, "s.t"); err == nil {
					info, err = c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true, Node: "n2"})
				}
				return err
			})
			return apijson.ClusterHealthOf(info)
		}
		current := func() bool {
			return !slices.ContainsFunc(topic.Partitions, func(p wire.KafkaPartition) bool {
				return !p.Known || p.Start != nodes || p.End != nodes+1 || p.FileBytes <= p.Bytes
			})
		}
		f.Await("a healthy cluster", func() bool { return look().Healthy && current() && info.Details != nil })
		if bytes.Contains(info.Details.Append(nil), []byte(f.Running[2].Config.Cluster.Secret)) {
			t.Error("the details of a node have the cluster's secret")
		}

		down := apijson.DescribedNodeOf(info, "n2").BrokerID
		f.Kill(2)
		f.Await("a report of the failure", func() bool {
			health := look()
			var degraded []apijson.NamedPartition
			for _, p := range topic.Partitions {
				if slices.Contains(p.Replicas, down) != slices.Equal(p.Offline, []uint32{down}) || p.Leader == down {
					return false
				} else if len(p.InSync) == 2 {
					degraded = append(degraded, apijson.NamedPartition{Topic: "s.t", Partition: p.ID})
				}
			}
			return !health.Healthy && slices.Equal(health.NodesDown, []string{"n2"}) && health.OfflineCount == 0 &&
				slices.Equal(health.UnderReplicated, degraded) && current() && info.Details == nil
		})
	})
}
