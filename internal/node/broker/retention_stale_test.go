package broker

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// staleFollower makes a node a follower of the metadata that applies a change only when it asks the leader what is committed.
type staleFollower struct {
	*unled

	once   sync.Once
	missed func()
}

func (l *staleFollower) Ask(ctx context.Context, to uint64, r *cluster.Request) (*cluster.Reply, error) {
	if r.Code != cluster.CodeCommitted || r.Group != replica.MetadataGroup {
		return l.unled.Ask(ctx, to, r)
	}
	l.once.Do(func() {
		l.follows.Store(false)
		l.missed()
	})
	return &cluster.Reply{}, nil
}

// A node can lead a partition before its metadata has caught up, for example after a restart.
func TestPrimaryWithStaleMetadataKeepsMessages(t *testing.T) {
	t.Parallel()
	stream, topic := wire.Name("s"), wire.Name("t")
	update := func(o wire.Option) wire.Request {
		return &wire.UpdateTopic{Stream: stream, Topic: topic, Name: "t", Options: wire.Options{o}}
	}
	limit, expiry := sizeOption(wire.OptMaxTopicSize, 2*mebibyte), sizeOption(wire.OptMessageExpiry, 1_000_000)
	for name, tt := range map[string]struct {
		option wire.Option
		missed wire.Request
		want   uint64 // messages left in the first partition
	}{
		"limit raised":      {limit, update(sizeOption(wire.OptMaxTopicSize, 8*mebibyte)), 24},
		"partition deleted": {limit, &wire.DeletePartitions{Stream: stream, Topic: topic, PartitionsCount: 1}, 24},
		"expiry removed":    {expiry, update(sizeOption(wire.OptMessageExpiry, wire.Never)), 24},
		"unrelated change":  {expiry, &wire.CreateStream{Name: "other"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			virtualtime.Test(t, func(t *testing.T) {
				peers := &staleFollower{unled: &unled{others: new(others)}}
				r := retentionRig{newRigWith(t, metadata.Config{}, func(c *Config) { c.Peers = peers }, keepUnread(50*time.Second)).connect()}
				r.r.addLearner(r.r.parts.Metadata())
				peers.missed = func() { r.mustDo(tt.missed) }
				r.login()
				r.mustDo(&wire.CreateStream{Name: "s"})
				r.mustDo(&wire.CreateTopic{
					Stream: stream, Name: "t", PartitionsCount: 2, Options: wire.Options{tt.option, sizeOption(wire.OptSegmentSize, mebibyte)},
				})
				hold := func(p uint32) {
					r.mustDo(&wire.StoreConsumerOffset{
						Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(p), Ack: wire.AckQuorum,
					})
				}
				for p := range uint32(2) {
					r.fill(p, 1)
					hold(p)
					r.fill(p, 23)
				}
				time.Sleep(20 * time.Second)
				hold(1) // at the periodic check after a minute, only the hold on the first partition has ended
				peers.follows.Store(true)
				time.Sleep(45 * time.Second)
				synctest.Wait()
				if peers.follows.Swap(false) {
					t.Error("retention did not ask the metadata leader")
				}
				_, top := r.r.machine.Catalog().Topic(stream, topic)
				if st := r.r.parts.Partition(top, top.Partitions[0]).Stats(); st.NextOffset-st.FirstOffset != tt.want {
					t.Errorf("offsets %d to %d are left, want %d messages", st.FirstOffset, st.NextOffset, tt.want)
				}
			})
		})
	}
}
