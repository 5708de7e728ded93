package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

const mebibyte = 1 << 20

// retentionRig has the topic s/t. Its tests end before the periodic check, which comes after a minute.
type retentionRig struct{ *peer }

func newRetentionRig(t *testing.T, partitions uint32, options ...wire.Option) retentionRig {
	// A segment of 1 MiB ends with the 16th message of fill.
	sealedEnd := func(_ *metadata.Topic, _ metadata.Partition, segments uint32) (uint64, bool) {
		return 16 * uint64(segments), true
	}
	r := retentionRig{newRigWith(t, metadata.Config{SealedEnd: sealedEnd}, nil, keepUnread(time.Hour)).connect()}
	r.login()
	raise := metadata.RaiseVersion{Version: metadata.Newest}
	if res := r.r.router.Commit(t.Context(), &metadata.Command{Operation: metadata.OpRaiseVersion, Body: raise.Append(nil)}); res.Err != nil {
		t.Fatal(res.Err)
	}
	r.mustDo(&wire.CreateStream{Name: "s"})
	r.mustDo(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: partitions, Options: options})
	return r
}

func keepUnread(d time.Duration) tuning {
	return func(_ *store.Config, _ *route.Config, c *upkeep.RetentionConfig) { c.KeepUnread = d }
}

func sizeOption(key string, bytes uint64) wire.Option {
	return wire.Option{Key: key, Value: wire.Uint64Value(bytes)}
}

func (r retentionRig) mustDo(q wire.Request) {
	r.t.Helper()
	if _, err := r.do(q); err != nil {
		r.t.Fatalf("%T: %v", q, err)
	}
}

// fill sends messages of 64 KiB, one per millisecond.
func (r retentionRig) fill(partition uint32, messages int) {
	text := strings.Repeat("x", 64<<10)
	for range messages {
		r.say(partition, text)
		time.Sleep(time.Millisecond)
	}
}

// settled is the topic a few seconds later.
func (r retentionRig) settled() *wire.TopicDetails {
	r.t.Helper()
	time.Sleep(3 * time.Second)
	return r.details()
}

func (r retentionRig) details() *wire.TopicDetails {
	r.t.Helper()
	reply, err := r.conn.Get(&wire.GetTopic{Stream: wire.Name("s"), Topic: wire.Name("t")})
	if err != nil {
		r.t.Fatal(err)
	}
	return reply.(*wire.TopicDetails)
}

func (r retentionRig) wantNear(limit uint64) *wire.TopicDetails {
	r.t.Helper()
	d := r.settled()
	if d.SizeBytes > limit+limit/4 || d.SizeBytes < limit/2 {
		r.t.Errorf("%d bytes are kept with a limit of %d", d.SizeBytes, limit)
	}
	return d
}

func TestSizeLimitWithManyPartitions(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		r := newRetentionRig(t, 16, sizeOption(wire.OptMaxTopicSize, 2*mebibyte), sizeOption(wire.OptSegmentSize, mebibyte))
		for p := range uint32(16) {
			r.fill(p, 6) // no segment is full
		}
		r.wantNear(2 * mebibyte)
	})
}

func TestSizeLimitWithUnevenPartitions(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		r := newRetentionRig(t, 8, sizeOption(wire.OptMaxTopicSize, 4*mebibyte), sizeOption(wire.OptSegmentSize, mebibyte))
		r.fill(0, 60)
		if d := r.settled(); d.MessagesCount != 60 {
			t.Fatalf("%d of 60 messages are left below the limit", d.MessagesCount)
		}
		r.fill(1, 10) // the partition that has to shrink is idle
		if d := r.wantNear(4 * mebibyte); d.Partitions[0].MessagesCount != 44 || d.Partitions[1].MessagesCount != 10 {
			t.Errorf("partitions: %+v", d.Partitions[:2])
		}
	})
}

// The topic keeps its segment size of 1 GiB, so its segments must be sealed early.
func TestSizeLimitSetByUpdate(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		r := newRetentionRig(t, 1)
		r.mustDo(&wire.UpdateTopic{
			Stream: wire.Name("s"), Topic: wire.Name("t"), Name: "t", Options: wire.Options{sizeOption(wire.OptMaxTopicSize, mebibyte)},
		})
		r.fill(0, 64)
		r.wantNear(mebibyte)
	})
}

// blockedDeletion has a consumer block the deletion of a segment, and then move on.
func blockedDeletion(t *testing.T) (retentionRig, wire.Request) {
	r := newRetentionRig(t, 1, sizeOption(wire.OptSegmentSize, mebibyte))
	r.fill(0, 20)
	commit := &wire.StoreConsumerOffset{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: wire.SomePartition(0),
		Ack: wire.AckQuorum,
	}
	r.mustDo(commit)
	remove := &wire.DeleteSegments{Stream: wire.Name("s"), Topic: wire.Name("t"), SegmentsCount: 1}
	r.mustDo(remove)
	if d := r.settled(); d.MessagesCount != 20 {
		t.Fatalf("%d of 20 messages are left for the consumer", d.MessagesCount)
	}
	commit.Offset = 19
	r.mustDo(commit)
	return r, remove
}

func TestRepeatedDeleteSegmentsIsAnsweredAtOnce(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		r, remove := blockedDeletion(t)
		began := time.Now()
		if r.mustDo(remove); time.Since(began) > 0 {
			t.Errorf("it waited for a timer: %v", time.Since(began))
		}
		if d := r.details(); d.MessagesCount != 4 {
			t.Errorf("%d messages are left with the answer", d.MessagesCount)
		}
	})
}

// The primary needs no second request, which may have gone to another node.
func TestBlockedDeletionFollowsConsumer(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		r, _ := blockedDeletion(t)
		if d := r.settled(); d.MessagesCount != 4 {
			t.Errorf("%d messages are left", d.MessagesCount)
		}
	})
}
