package server

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/admin"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

func sampleLag(s *fleetNode) []admin.TopicLag {
	lags, _ := s.Admin.SampleLag()
	return lags
}

func TestLagHistoryTellsAnUnreachablePartitionFromZero(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, withKafka)
		f.seekToStart("readers")
		entry := f.s[f.entry]
		f.await("no lag", func() bool { return len(sampleLag(entry)) == 0 })
		f.crash(f.far[0])
		f.await("an unknown lag", func() bool { lags := sampleLag(entry); return len(lags) == 1 && lags[0].Unknown })
		f.restart(f.far[0])
		f.await("no lag", func() bool { return len(sampleLag(entry)) == 0 })
	})
}

// Of four nodes, one has no replica of a group's coordinator. It is asked before and after the other three fail.
func TestMonitoringWithoutReplicaOfCoordinator(t *testing.T) {
	t.Parallel()
	for _, counted := range []bool{true, false} {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			unbalanced := func(c *Config) { c.Cluster.AutoBalance = false }
			f.start(1, first, unbalanced)
			for i := 2; i <= 4; i++ {
				f.start(i, joining(1), unbalanced)
			}
			f.settle()
			f.createTopic(1)
			f.send(1, "a")
			f.with(1, func(ctx context.Context, c *client.Client) error {
				_, err := c.CreateTopic(ctx, "s", "unread", client.TopicConfig{Partitions: 1})
				if err == nil {
					_, err = c.SeekKafkaGroup(ctx, wire.SeekKafkaGroup{Name: "g", To: wire.SeekStart, Topics: []wire.KafkaPartitions{{Topic: "s.t"}}})
				}
				return err
			})
			f.settle()
			entry, members := 1, f.running[1].Catalog().Coordinators()[metadata.CoordinatorOf("g")].Members
			for slices.Contains(members, uint8(f.running[entry].Self-1)) {
				entry++
			}
			s := f.running[entry]
			f.await("the lag", func() bool {
				lags := sampleLag(s)
				return len(lags) == 1 && !lags[0].Unknown && lags[0].Messages == joinPartitions
			})
			if counted {
				f.with(entry, func(ctx context.Context, c *client.Client) error {
					if stats, err := c.Stats(ctx); err != nil || stats.ConsumerGroupsCount != 1 {
						return fmt.Errorf("statistics: %+v: %w", stats, err)
					}
					g, err := c.DescribeKafkaGroup(ctx, "g")
					if err == nil && g.Lag != joinPartitions {
						return fmt.Errorf("the lag is %d", g.Lag)
					}
					return err
				})
			}

			for i := 1; i <= 4; i++ {
				if i != entry {
					f.kill(i)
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
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, withKafka)
		f.place(0, f.entry)
		f.place(1, f.entry)
		f.say(0, "a", "b")
		group := "readers"
		for i := 0; f.s[f.entry].Router.Leader(f.seekToStart(group).Group()).Leader != uint64(f.entry+1); i++ {
			group = fmt.Sprint("readers", i)
		}
		// The node loses its peers once it has logged the commit, before they can acknowledge it.
		log := f.s[f.entry].Host.Group(f.seekToStart(group).Group())
		logged := log.Status().LastIndex
		var cutting sync.WaitGroup
		defer cutting.Wait()
		cutting.Go(func() {
			for end := time.Now().Add(patience); log.Status().LastIndex == logged && time.Now().Before(end); {
				time.Sleep(simnet.Tick / 2)
			}
			f.isolate(f.entry, true)
		})
		f.want(&wire.SeekKafkaGroup{Name: group, To: wire.SeekShift, Value: 1}, wire.ErrTransientNotCommitted)
	})
}
