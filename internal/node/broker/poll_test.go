package broker

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// unled is node 1, which leads, until it follows a node that does not answer. It can follow only in groups that are not Sole.
type unled struct {
	*others

	follows atomic.Bool
}

func (u *unled) Self() uint64 {
	if u.follows.Load() {
		return 2
	}
	return 1
}

func (u *unled) Node(id uint64) health.Node { return health.NodeOf(u, id) }
func (u *unled) Up(uint64) bool             { return false }

// A node that cannot find out what the primary has committed may know an older offset than its client was told before, so it refuses.
func TestStoredOffsetWithoutPrimary(t *testing.T) {
	virtualtime.Prefer(t, testStoredOffsetWithoutPrimary)
}

func testStoredOffsetWithoutPrimary(t *testing.T) {
	u := &unled{others: new(others)}
	r := newRigWith(t, metadata.Config{}, func(c *Config) { c.Peers = u })
	r.addLearner(r.parts.Metadata())
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(1)
	_, top := r.machine.Catalog().Topic(stream, topic)
	r.addLearner(&r.parts.Partition(top, top.Partitions[0]).Replica)
	as, at := wire.SingleConsumer(wire.ID(1)), wire.SomePartition(0)
	if _, err := p.do(&wire.StoreConsumerOffset{Consumer: as, Stream: stream, Topic: topic, Partition: at, Ack: wire.AckQuorum}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		follows, routes bool
		want            error
	}{{false, false, nil}, {false, true, nil}, {true, false, wire.ErrTransientNotAccepted}, {true, true, wire.ErrTransientNotAccepted}} {
		u.follows.Store(tt.follows)
		p.conn.routing.Store(tt.routes)
		got, err := p.do(&wire.GetConsumerOffset{Consumer: as, Stream: stream, Topic: topic, Partition: at})
		if !errors.Is(err, tt.want) || (len(got) > 0) != (err == nil) {
			t.Errorf("%+v: %d bytes, %v", tt, len(got), err)
		}
	}
	u.follows.Store(false)
}

func TestWorkersPollIsLimitedInSize(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		producer, worker := parkRig(t, nil)
		q := pollOf(0, 0)
		q.Consumer, q.Strategy, q.Count, q.AutoCommit = wire.GroupConsumer(wire.Name("g")), wire.FromNext(), 10, true
		worker.want(&wire.CreateConsumerGroup{Stream: q.Stream, Topic: q.Topic, Name: "g"}, 0)
		worker.want(&wire.JoinConsumerGroup{Stream: q.Stream, Topic: q.Topic, Group: wire.Name("g")}, 0)
		producer.say(0, strings.Repeat("x", maxAlignedPoll+1))
		producer.say(0, "small")
		for i := range 2 {
			out, err := worker.poll(&q)
			if err != nil || out.Count != 1 {
				t.Errorf("poll %d: %d messages, %v", i, out.Count, err)
			}
			out.Release()
		}
	})
}
