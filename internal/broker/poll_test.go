package broker

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// unled is node 1, which leads, until it follows a node that does not answer.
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

func (u *unled) Up(uint64) bool { return false }

// A node that cannot find out what the primary has committed may know an older offset than its client was told before. One that can ask
// other nodes is refused.
func TestStoredOffsetWithoutPrimary(t *testing.T) {
	u := &unled{others: new(others)}
	r := newRigWith(t, metadata.Config{}, func(c *Config) { c.Peers = u })
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(1)
	as, at := wire.SingleConsumer(wire.ID(1)), wire.SomePartition(0)
	if _, err := p.do(&wire.StoreConsumerOffset{Consumer: as, Stream: stream, Topic: topic, Partition: at, Ack: wire.AckQuorum}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		follows, routes bool
		want            error
	}{{false, false, nil}, {false, true, nil}, {true, false, nil}, {true, true, wire.ErrTransientNotAccepted}} {
		u.follows.Store(tt.follows)
		p.conn.routing.Store(tt.routes)
		got, err := p.do(&wire.GetConsumerOffset{Consumer: as, Stream: stream, Topic: topic, Partition: at})
		if !errors.Is(err, tt.want) || (len(got) > 0) != (err == nil) {
			t.Errorf("%+v: %d bytes, %v", tt, len(got), err)
		}
	}
	u.follows.Store(false)
}

// A node that was elected while it was about to ask the primary does not take its own word for what is committed: it may know less than
// its predecessor has shown. It has to prove that it leads.
func TestCommittedByANewPrimary(t *testing.T) {
	r := newRigWith(t, metadata.Config{}, func(c *Config) { c.Peers = new(others) })
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(1)
	_, top := r.machine.Catalog().Topic(stream, topic)
	part := r.parts.find(top.Partitions[0].Group())
	if index, ok := part.fold.join(t.Context(), r.b, part); ok {
		t.Errorf("it says itself that index %d is committed", index)
	}
	if !r.b.committed(t.Context(), part) {
		t.Error("it cannot prove that it leads")
	}
}

// While a replica's log is being replaced by a copy, a poll has nothing to show or is to be sent again; nothing is damaged.
func TestPollOfAClosedLog(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(1)
	_, top := r.machine.Catalog().Topic(stream, topic)
	group := r.parts.find(top.Partitions[0].Group()).group
	if err := group.Log().Close(); err != nil {
		t.Fatal(err)
	}
	q := wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Strategy: wire.FromOffset(0), Count: 1,
	}
	body, err := p.do(&q)
	var polled wire.PolledMessages
	if err == nil {
		err = polled.Decode(body)
	}
	if err != nil || polled.Count != 0 {
		t.Errorf("%d messages, %v", polled.Count, err)
	}
	q.AutoCommit = true
	if _, err := p.do(&q); !errors.Is(err, wire.ErrTransientNotAccepted) {
		t.Errorf("with auto-commit: %v", err)
	}
	// Before the host closes, which would complain of the log.
	if err := r.host.StopGroup(t.Context(), group.ID(), true); err != nil {
		t.Error(err)
	}
}
