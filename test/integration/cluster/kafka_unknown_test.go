package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/admin/activity"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func sampleLag(s *fleet.Node) []activity.TopicLag {
	lags, _ := s.Admin.Activity.SampleLag()
	return lags
}

func TestLagHistoryTellsAnUnreachablePartitionFromZero(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, fleet.WithKafka)
		f.SeekToStart("readers")
		entry := f.S[f.Entry]
		f.Await("no lag", func() bool { return len(sampleLag(entry)) == 0 })
		f.Crash(f.Far[0])
		f.Await("an unknown lag", func() bool { lags := sampleLag(entry); return len(lags) == 1 && lags[0].Unknown })
		f.Restart(f.Far[0])
		f.Await("no lag", func() bool { return len(sampleLag(entry)) == 0 })
	})
}

// Of four nodes, one has no replica of a group's coordinator. It is asked before and after the other three fail.
func TestMonitoringWithoutReplicaOfCoordinator(t *testing.T) {
	t.Parallel()
	for _, counted := range []bool{true, false} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			unbalanced := func(c *server.Config) { c.Cluster.AutoBalance = false }
			f.Start(1, fleet.First, unbalanced)
			for i := 2; i <= 4; i++ {
				f.Start(i, fleet.Joining(1), unbalanced)
			}
			f.Settle()
			f.CreateTopic(1)
			f.Send(1, "a")
			f.With(1, func(ctx context.Context, c *client.Client) error {
				_, err := c.CreateTopic(ctx, "s", "unread", client.TopicConfig{Partitions: 1})
				if err == nil {
					_, err = c.SeekKafkaGroup(ctx, wire.SeekKafkaGroup{Name: "g", To: wire.SeekStart, Topics: []wire.KafkaPartitions{{Topic: "s.t"}}})
				}
				return err
			})
			f.Settle()
			entry, members := 1, f.Running[1].Catalog().Coordinators()[metadata.CoordinatorOf("g")].Members
			for slices.Contains(members, uint8(f.Running[entry].Self-1)) {
				entry++
			}
			s := f.Running[entry]
			f.Await("the lag", func() bool {
				lags := sampleLag(s)
				return len(lags) == 1 && !lags[0].Unknown && lags[0].Messages == fleet.JoinPartitions
			})
			if counted {
				f.With(entry, func(ctx context.Context, c *client.Client) error {
					if stats, err := c.Stats(ctx); err != nil || stats.ConsumerGroupsCount != 1 {
						return fmt.Errorf("statistics: %+v: %w", stats, err)
					}
					g, err := c.DescribeKafkaGroup(ctx, "g")
					if err == nil && g.Lag != fleet.JoinPartitions {
						return fmt.Errorf("the lag is %d", g.Lag)
					}
					return err
				})
			}

			for i := 1; i <= 4; i++ {
				if i != entry {
					f.Kill(i)
				}
			}
			// A group may have offsets even in the topic that had none.
			if lags := sampleLag(s); len(lags) != 2 || !lags[0].Unknown || !lags[1].Unknown {
				t.Errorf("the history has %+v", lags)
			}
			if groups, err := s.Router.KafkaGroupCount(t.Context()); counted && (groups != 1 || err != nil) || !counted && err == nil {
				t.Errorf("counted before: %t; now %d groups, %v", counted, groups, err)
			}
		})
	}
}

// Status 58 invites a retry, which would shift the offsets twice.
func TestShiftWithoutQuorumHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, fleet.WithKafka)
		f.Place(0, f.Entry)
		f.Place(1, f.Entry)
		f.Say(0, "a", "b")
		group := "readers"
		for i := 0; f.S[f.Entry].Router.Leader(f.SeekToStart(group).Group()).Leader != uint64(f.Entry+1); i++ {
			group = fmt.Sprint("readers", i)
		}
		// The node loses its peers once it has logged the commit, before they can acknowledge it.
		log := f.S[f.Entry].Host.Group(f.SeekToStart(group).Group())
		logged := log.Status().LastIndex
		var cutting sync.WaitGroup
		defer cutting.Wait()
		cutting.Go(func() {
			for end := time.Now().Add(fleet.Patience); log.Status().LastIndex == logged && time.Now().Before(end); {
				time.Sleep(simnet.Tick / 2)
			}
			f.Isolate(f.Entry, true)
		})
		f.Want(&wire.SeekKafkaGroup{Name: group, To: wire.SeekShift, Value: 1}, wire.ErrTransientNotCommitted)
	})
}
