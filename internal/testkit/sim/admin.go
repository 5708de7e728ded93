package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// admin is a client that makes and deletes topics and partitions in a stream of its own, one command after the other.
type admin struct {
	session
	stream  string
	clerk   *clerk
	topics  []*topic
	made    int
	hurry   int // commands that follow at once
	stopped bool
	idle    bool
}

// topic is its admin's model of a topic. It is complete, because no other client changes the topic.
type topic struct {
	name   string
	stream uint32 // their ids
	id     uint32
	groups []replica.GroupID // of its partitions
}

func (c *cluster) addAdmin() {
	a := &admin{stream: fmt.Sprintf("stream%d", len(c.admins))}
	a.session = session{caller: c.caller(wire.U128{Lo: uint64(len(c.admins)), Hi: 1 << 41}), user: metadata.RootUser}
	c.admins = append(c.admins, a)
	a.login(func() {
		a.do(&wire.CreateStream{Name: a.stream}, func(answer) { a.create() })
	})
}

func (a *admin) rest() {
	a.idle = true
	w := a.c.w
	if a.hurry > 0 {
		a.hurry--
		w.after(w.between(0, 2*time.Millisecond), a.administer)
		return
	}
	if w.chance(4) {
		a.hurry = w.rng.IntN(6)
	}
	w.after(w.between(200*time.Millisecond, 4*time.Second), a.administer)
}

const (
	fewTopics      = 1
	manyTopics     = 5
	manyPartitions = 4
)

func (a *admin) administer() {
	if a.stopped {
		return
	}
	a.idle = false
	w := a.c.w
	n := len(a.topics)
	if n <= fewTopics || n < manyTopics && w.chance(2) {
		a.create()
		return
	}
	t := a.topics[1+w.rng.IntN(n-1)] // the first one lives long
	switch {
	case w.chance(4):
		a.cut(a.any())
	case w.chance(4):
		a.govern()
	case w.chance(3) && len(t.groups) < manyPartitions:
		a.do(&wire.CreatePartitions{Stream: wire.Name(a.stream), Topic: wire.Name(t.name), PartitionsCount: 1},
			func(r answer) { a.changed(t, len(t.groups)+1, r) })
	case w.chance(2) && len(t.groups) > 1:
		last := len(t.groups) - 1
		a.c.ledger(t.groups[last]).deleted = true
		t.groups = t.groups[:last]
		a.do(&wire.DeletePartitions{Stream: wire.Name(a.stream), Topic: wire.Name(t.name), PartitionsCount: 1},
			func(r answer) { a.changed(t, last, r) })
	default:
		a.remove(t, a.rest)
	}
}

// cut has messages deleted: all of a topic, or the oldest segments of a partition.
func (a *admin) cut(t *topic) {
	w := a.c.w
	if w.chance(2) {
		a.do(&wire.PurgeTopic{Stream: wire.Name(a.stream), Topic: wire.Name(t.name)}, func(answer) { a.rest() })
		return
	}
	a.do(&wire.DeleteSegments{
		Stream: wire.Name(a.stream), Topic: wire.Name(t.name), PartitionID: uint32(w.rng.IntN(len(t.groups))),
		SegmentsCount: 1 + uint32(w.rng.IntN(4)),
	}, func(answer) { a.rest() })
}

func (a *admin) remove(t *topic, then func()) {
	for _, id := range t.groups {
		a.c.ledger(id).deleted = true
	}
	a.topics = slices.DeleteFunc(a.topics, func(o *topic) bool { return o == t })
	a.do(&wire.DeleteTopic{Stream: wire.Name(a.stream), Topic: wire.Name(t.name)}, func(answer) { then() })
}

// retire deletes all topics.
func (a *admin) retire() {
	a.idle = len(a.topics) == 0
	if !a.idle {
		a.remove(a.topics[0], a.retire)
	}
}

func (a *admin) create() {
	w := a.c.w
	a.made++
	t := &topic{name: fmt.Sprintf("topic%d", a.made)}
	a.topics = append(a.topics, t)
	c := &wire.CreateTopic{Stream: wire.Name(a.stream), Name: t.name, PartitionsCount: 1 + uint32(w.rng.IntN(3))}
	for _, key := range []string{wire.OptDurability, wire.OptConsumerOffsetDurability} {
		if a.c.persisted || w.chance(2) {
			c.Options = append(c.Options, wire.Option{Key: key, Value: wire.StringValue(wire.DurabilityPersisted.String())})
		}
	}
	if w.chance(2) {
		c.Options = append(c.Options,
			wire.Option{Key: wire.OptMessageExpiry, Value: wire.Uint64Value(uint64(w.between(time.Second, 20*time.Second).Microseconds()))})
	}
	if w.chance(2) {
		c.Options = append(c.Options, wire.Option{Key: wire.OptSegmentSize, Value: wire.Uint64Value(wire.MinSegmentSize)},
			wire.Option{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(wire.MinSegmentSize * uint64(1+w.rng.IntN(16)))})
	}
	a.do(c, func(answer) {
		a.do(&wire.CreateConsumerGroup{Stream: wire.Name(a.stream), Topic: wire.Name(t.name), Name: groupName},
			func(r answer) { a.changed(t, int(c.PartitionsCount), r) })
	})
}

// changed notes the partitions of a topic, as the node that answered has them: as many as were asked for, however often that was.
func (a *admin) changed(t *topic, partitions int, r answer) {
	_, now := r.as.Topic(wire.Name(a.stream), wire.Name(t.name))
	if now == nil {
		a.c.w.fail("topic %s of %s is not there after it was changed", t.name, a.stream)
		return
	}
	if len(now.Partitions) != partitions {
		a.c.w.fail("topic %s of %s has %d partitions in place of %d", t.name, a.stream, len(now.Partitions), partitions)
	}
	t.stream, t.id, t.groups = now.Stream, now.ID, t.groups[:0]
	for _, p := range now.Partitions {
		t.groups = append(t.groups, p.Group())
	}
	if a.clerk != nil && !slices.Contains(a.topics, a.clerk.only) {
		a.try(a.clerk, t) // it may have the id of the one that the clerk was to manage
		return
	}
	a.rest()
}

// do commits a request that nothing speaks against.
func (a *admin) do(r wire.Request, then func(answer)) {
	a.c.w.say(a.stream, "%s %+v", wire.OperationFor(r.Code()), r)
	a.succeed(r, then)
}

func (a *admin) succeed(r wire.Request, then func(answer)) {
	a.session.do(r, func(r answer) {
		if err := r.result.Err; err != nil {
			a.c.w.fail("%s of %s: %v", r.result.ReplyOperation, a.stream, err)
			return
		}
		then(r)
	})
}
