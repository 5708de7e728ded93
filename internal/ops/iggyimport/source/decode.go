package source

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/paging"
	"github.com/whippetmq/whippet/wire"
)

// contextSize is the size of the partition context in replies of protocol 0.12.
const contextSize = 24

// decoder reads the replies whose layout depends on the protocol version.
type decoder struct {
	cursor.Cursor
	version wire.Version
}

func newDecoder(reply []byte, version wire.Version) *decoder {
	malformed := func(what string) error {
		return fmt.Errorf("reply in protocol %v: %s: %w", version, what, wire.ErrInvalidFormat)
	}
	return &decoder{cursor.New(reply, malformed), version}
}

func (d *decoder) is012() bool     { return d.version >= v012.Version0 }
func (d *decoder) isPaged() bool   { return d.version >= v012.Version3 }
func (d *decoder) more() bool      { return d.OK() && len(d.Rest()) > 0 }
func (d *decoder) bytes8() []byte  { return d.Take(int(d.U8())) }
func (d *decoder) bytes32() []byte { return d.Take(int(d.U32())) }

// rest decodes the remaining bytes in the layout of protocol 0.11.
func (d *decoder) rest(into wire.Reply) { d.check(into.Decode(d.Take(len(d.Rest())))) }

func (d *decoder) check(err error) {
	if err != nil {
		d.Failf("%v", err)
	}
}

func (d *decoder) options() (o wire.Options) {
	d.check(o.Decode(d.bytes32()))
	return o
}

// roster returns the nodes by replica id, or in protocol 0.11 by position.
func (d *decoder) roster() map[uint8]wire.Node {
	nodes := map[uint8]wire.Node{}
	d.bytes32() // the cluster's name
	for i, count := uint32(0), d.U32(); i < count && d.OK(); i++ {
		id := uint8(i)
		if d.is012() {
			id = d.U8()
		}
		nodes[id] = wire.Node{
			Name: string(d.bytes32()), IP: string(d.bytes32()), TCP: d.U16(), QUIC: d.U16(), HTTP: d.U16(), WebSocket: d.U16(),
			Role: wire.NodeRole(d.U8()), Status: wire.NodeStatus(d.U8()),
		}
	}
	return nodes
}

type page[T any] struct {
	entries []T
	next    paging.Cursor // zero on the last page
}

// readPage reads the reply to a list command, which before protocol 0.12.3 is the only page. entries reads to the end of the reply.
func readPage[T any](d *decoder, entries func(*decoder) []T) page[T] {
	if !d.isPaged() {
		return page[T]{entries: entries(d)}
	}
	next, count := v012.ReadPageHeader(&d.Cursor)
	p := page[T]{entries(d), next}
	d.Require(len(p.entries) == int(count), "the page has another number of entries than its header states")
	return p
}

func (d *decoder) streams() (all []Stream) {
	for d.more() {
		s := Stream{Stream: wire.Stream{
			ID: d.U32(), CreatedAt: d.U64(), TopicsCount: d.U32(), SizeBytes: d.U64(), MessagesCount: d.U64(),
			Name: string(d.bytes8()), Options: d.options(),
		}}
		if d.is012() {
			s.Derived = d.options()
		}
		all = append(all, s)
	}
	return all
}

func (d *decoder) topic012() wire.Topic {
	return wire.Topic{
		ID: d.U32(), CreatedAt: d.U64(), PartitionsCount: d.U32(), SizeBytes: d.U64(), MessagesCount: d.U64(),
		Name: string(d.bytes8()), Options: d.options(), Derived: d.options(),
	}
}

func (d *decoder) topics() []wire.Topic {
	var list wire.Topics
	switch {
	case d.isPaged():
		for d.more() {
			list.Topics = append(list.Topics, d.topic012())
		}
	case d.is012() && d.more():
		for count := d.U32(); count > 0 && d.OK(); count-- {
			list.Topics = append(list.Topics, d.topic012())
		}
	default:
		d.rest(&list)
	}
	return list.Topics
}

func (d *decoder) groups() []wire.Group {
	var list wire.Groups
	d.rest(&list)
	return list.Groups
}

func (d *decoder) topicDetails() (t wire.TopicDetails) {
	if !d.is012() {
		d.rest(&t)
		return t
	}
	t.Topic = d.topic012()
	for count := t.PartitionsCount; count > 0 && d.OK(); count-- {
		t.Partitions = append(t.Partitions, wire.Partition{
			ID: d.U32(), CreatedAt: d.U64(), SegmentsCount: d.U32(), CurrentOffset: d.U64(), SizeBytes: d.U64(), MessagesCount: d.U64(),
		})
		if d.Take(contextSize); d.version >= v012.Version2 {
			d.bytes8() // the replicas
			d.bytes8() // those in sync
		}
	}
	return t
}

func (d *decoder) user() wire.User {
	u := wire.User{ID: d.U32(), CreatedAt: d.U64(), Status: wire.UserStatus(d.U8()), Username: string(d.bytes8()), Options: d.options()}
	if d.is012() {
		d.options() // derived
	}
	return u
}

func (d *decoder) users() (all []wire.User) {
	for d.more() {
		all = append(all, d.user())
	}
	return all
}

func (d *decoder) userDetails() wire.UserDetails {
	u := wire.UserDetails{User: d.user()}
	if d.Flag() {
		u.Permissions = new(wire.Permissions)
		_, err := u.Permissions.Decode(d.bytes32())
		d.check(err)
	}
	return u
}

// polled verifies every message. It ignores the reserved bytes of a batch, where protocol 0.12 has a producer's id.
func (d *decoder) polled() (p Polled) {
	d.U32() // the partition
	p.Last, p.Count = d.U64(), d.U32()
	if d.is012() {
		d.Take(contextSize)
	}
	var count uint32
	for p.Bytes = len(d.Rest()); d.more(); {
		b, _, err := wire.ParseStoredBatch(d.Rest())
		if err != nil {
			d.check(err)
		} else if err := b.VerifyMessages(); err != nil {
			d.Fail(fmt.Errorf("the batch at offset %d is corrupt: %w", b.FirstOffset(), err))
		} else if d.Take(len(b)); b.Count() > 0 {
			p.Batches, count = append(p.Batches, b), count+b.Count()
		}
	}
	if count != p.Count {
		d.Failf("%d messages instead of %d", count, p.Count)
	}
	return p
}
