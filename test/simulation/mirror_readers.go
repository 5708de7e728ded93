package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	movingQueue    = "moving queue"
	returningGroup = "returning group"
	afterPromotion = "after the promotion"
)

// followReader advances a reader of partition 0 at the source, from the offset last, until a promotion is tried or the steps are over. Its
// position in the cluster must never be ahead of that at the source, and must equal it after a promotion. A position below the log start
// counts as the log start. A recent commit must block the promotion, if the mirror has existed to see it.
func (a *actor) followReader(c *client.Client, last int64, position func() (offset int64, known bool)) {
	m, t := a.mirror, a.topic
	var committed time.Time
	for {
		if a.pauseAtSource(500*time.Millisecond) && !m.happened(t, promotionTried, failoverTried) {
			if _, stable, _ := m.atSource(t.partition(0)).Bounds(); stable > last {
				last += 1 + a.rng.Int64N(stable-last)
				m.source.Commit(a.name, t.kafkaName(), 0, last)
				committed = time.Now()
			}
		} else if !a.pause(time.Second) {
			return
		}
		status, err := a.mirrorStatus(a.ctx, c)
		if err != nil {
			continue
		}
		offset, known := position()
		if !known {
			continue
		}
		a.succeeded()
		reported, _ := statusOf(t, status)
		start, _, _ := m.atSource(t.partition(0)).Bounds()
		promoted := reported.State == wire.MirrorPromoted
		if promoted {
			a.wasServed(t.partition(0), delivery)
		}
		switch {
		case !a.history.Intact(t.name), !a.history.Intact(model.Coordinators.Topic), m.diverged(t):
		case offset > max(last, start), promoted && offset < last && !m.happened(t, failoverTried):
			a.fail(model.MirrorOffsets, "%s is at offset %d of the %s topic, and at %d at the source", a.name, offset, reported.State, last)
		case promoted && time.Since(committed) < quietPeriod*2/3 && !m.happened(t, failoverTried) && !a.plan.Mirror.Late:
			a.fail(model.MirrorOffsets, "%s is promoted, although %s committed at the source %v ago", t.name, a.name, time.Since(committed))
		case promoted:
			a.saw(afterPromotion)
		}
	}
}

// moveQueue runs a share group at the source, which must arrive with its settings.
func moveQueue(a *actor) {
	const lock = "20000"
	a.mirror.source.SetGroupType(a.name, sourcetest.ShareProtocol, map[string]string{wire.QueueLockDuration: lock})
	c := a.connect()
	defer a.closeClient(c)
	a.followReader(c, -1, func() (int64, bool) {
		var q *wire.QueueStatus
		if err := a.call(a.ctx, a.name, "queue status", connected(c, func(ctx context.Context, c *client.Client) (err error) {
			q, err = c.QueueStatus(ctx, a.topic.stream, a.topic.name, a.name)
			return err
		})); err != nil {
			return -1, errors.Is(err, wire.ErrQueueNotFound)
		}
		if q.Configs[wire.QueueLockDuration] != lock {
			a.fail(model.MirrorOffsets, "queue %s has the settings %v", a.name, q.Configs)
		}
		return int64(q.Partitions[0].Start), !q.Partitions[0].Unavailable
	})
}

// returnGroup moves a group without members to the cluster, where it commits once, and then back to the source.
func returnGroup(a *actor) {
	defer a.helpers.Wait()
	kafka := a.newKafkaClient()
	admin, c, name := kadm.NewClient(kafka), a.connect(), a.topic.kafkaName()
	defer admin.Close()
	defer a.closeClient(c)
	position := func() (int64, bool) {
		stored, fetched := a.fetchMirrorOffset(admin, a.name, a.topic)
		if !fetched {
			a.refreshBrokers(kafka)
		}
		return stored.At, fetched
	}
	commit := func(ctx context.Context) error {
		return admin.CommitAllOffsets(ctx, a.name, kadm.Offsets{name: {0: {Topic: name, LeaderEpoch: -1}}})
	}
	last := int64(-1)
	for a.pauseAtSource(300*time.Millisecond) && !a.mirror.happened(a.topic, promotionTried, failoverTried) {
		last = 0
		a.mirror.source.Commit(a.name, name, 0, last)
		if offset, _ := position(); offset != 0 {
			continue
		}
		if a.callKafka(a.ctx, a.name, "commit", commit) == nil {
			a.saw("went back")
			break
		}
	}
	if oneIn(a.rng, 2) {
		a.fork("other service", func(other *actor) { other.shareGroupID(a.name) })
	}
	a.followReader(c, last, position)
}

// shareGroupID keeps a member in a group that reads no mirror topic. It must not keep the group's offsets from being copied.
func (a *actor) shareGroupID(group string) {
	kafka := a.newKafkaClient()
	defer kafka.Close()
	for a.pause(2 * time.Second) {
		join := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: group, MemberID: "other", RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"elsewhere"},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		_, _ = askKafka(a, kafka, join, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }) // it is repeated
	}
}
