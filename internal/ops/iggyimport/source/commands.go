package source

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/paging"
	"github.com/whippetmq/whippet/wire"
)

// maxPollReply limits the reply to a poll for several messages. Iggy limits only their number.
const maxPollReply = 16 << 20

// anyConsumer polls by offset, which neither reads nor stores its progress.
var anyConsumer = wire.SingleConsumer(wire.Name("whippet-import"))

// Stream is a stream, with the options that a server of protocol 0.12 derives.
type Stream struct {
	wire.Stream
	Derived wire.Options
}

// Polled is the result of a poll. Iggy also answers a failed read with no messages, so that does not prove the end of a partition.
type Polled struct {
	Last    uint64 // the partition's last offset, or 0
	Count   uint32
	Bytes   int
	Batches []wire.Batch // none is empty; valid until the reader's next call
}

// First returns the first message.
func (p *Polled) First() (m wire.MessageView, found bool) {
	for _, b := range p.Batches {
		for m := range b.Messages() {
			return m, true
		}
	}
	return m, false
}

func get[T any](ctx context.Context, r *Reader, p *Partition, q request, decode func(*decoder) T) (result T, err error) {
	reply, err := r.read(ctx, p, q)
	if err != nil {
		return result, err
	}
	d := newDecoder(reply, r.version)
	if result = decode(d); len(reply) == 0 && !d.OK() {
		return result, errors.New("it no longer exists")
	}
	return result, d.Err()
}

// getAll returns all entries of a list, which since protocol 0.12.3 arrives in pages.
func getAll[T any](ctx context.Context, r *Reader, command wire.Request, entries func(*decoder) []T) (all []T, _ error) {
	q := requestOf(command)
	for asked := map[paging.Cursor]bool{}; !asked[q.after]; {
		asked[q.after] = true
		page, err := get(ctx, r, nil, q, func(d *decoder) page[T] { return readPage(d, entries) })
		if err != nil {
			return nil, err
		}
		all = append(all, page.entries...)
		if page.next.IsZero() {
			return all, nil
		}
		q.after = page.next
	}
	return nil, errors.New("the server repeats a page of the list")
}

// Streams lists the streams.
func (r *Reader) Streams(ctx context.Context) ([]Stream, error) {
	return getAll(ctx, r, &wire.GetStreams{}, (*decoder).streams)
}

// Topics lists the topics of a stream.
func (r *Reader) Topics(ctx context.Context, stream uint32) ([]wire.Topic, error) {
	return getAll(ctx, r, &wire.GetTopics{Stream: wire.ID(stream)}, (*decoder).topics)
}

// Topic returns a topic with its partitions. In protocol 0.12, its limits are only in its options.
func (r *Reader) Topic(ctx context.Context, stream, topic uint32) (wire.TopicDetails, error) {
	return get(ctx, r, nil, requestOf(&wire.GetTopic{Stream: wire.ID(stream), Topic: wire.ID(topic)}), (*decoder).topicDetails)
}

// Groups lists the consumer groups of a topic.
func (r *Reader) Groups(ctx context.Context, stream, topic uint32) ([]wire.Group, error) {
	return getAll(ctx, r, &wire.GetConsumerGroups{Stream: wire.ID(stream), Topic: wire.ID(topic)}, (*decoder).groups)
}

// Users lists the users.
func (r *Reader) Users(ctx context.Context) ([]wire.User, error) {
	return getAll(ctx, r, &wire.GetUsers{}, (*decoder).users)
}

// User returns a user with its permissions.
func (r *Reader) User(ctx context.Context, id uint32) (wire.UserDetails, error) {
	return get(ctx, r, nil, requestOf(&wire.GetUser{User: wire.ID(id)}), (*decoder).userDetails)
}

// Tokens lists the access tokens of the user who is logged in.
func (r *Reader) Tokens(ctx context.Context) ([]wire.Token, error) {
	return get(ctx, r, nil, requestOf(&wire.GetPersonalAccessTokens{}), func(d *decoder) []wire.Token {
		var list wire.Tokens
		d.rest(&list)
		return list.Tokens
	})
}

// OtherClients lists the connections that one node knows, apart from the one that asks.
func (r *Reader) OtherClients(ctx context.Context) ([]wire.Client, error) {
	me, err := get(ctx, r, nil, requestOf(&wire.GetMe{}), func(d *decoder) (me wire.ClientDetails) {
		d.rest(&me)
		return me
	})
	if err != nil {
		return nil, err
	}
	return get(ctx, r, nil, requestOf(&wire.GetClients{}), func(d *decoder) []wire.Client {
		var list wire.Clients
		d.rest(&list)
		return slices.DeleteFunc(list.Clients, func(c wire.Client) bool { return c.ID == me.ID })
	})
}

// ConfigSnapshot returns a ZIP archive with the server's configuration. It is valid until the reader's next call.
func (r *Reader) ConfigSnapshot(ctx context.Context) ([]byte, error) {
	q := wire.GetSnapshot{Compression: wire.SnapshotStored, Types: []wire.SnapshotType{wire.SnapshotServerConfig}}
	return r.read(ctx, nil, requestOf(&q))
}

func offsetRequest(p Partition, c wire.Consumer) wire.GetConsumerOffset {
	return wire.GetConsumerOffset{Consumer: c, Stream: wire.ID(p.Stream), Topic: wire.ID(p.Topic), Partition: wire.SomePartition(p.ID)}
}

// Offset returns a consumer's committed offset.
func (r *Reader) Offset(ctx context.Context, p Partition, c wire.Consumer) (offset uint64, stored bool, err error) {
	reply, err := r.read(ctx, &p, requestOf(new(offsetRequest(p, c))))
	if err != nil || len(reply) == 0 {
		return 0, false, err
	}
	var o wire.OffsetReply
	err = o.Decode(reply)
	return o.StoredOffset, err == nil, err
}

// Poll reads up to count messages, from the first one at or after an offset.
func (r *Reader) Poll(ctx context.Context, p Partition, from uint64, count uint32) (Polled, error) {
	for ; ; count = max(1, count/16) {
		q := requestOf(&wire.PollMessages{
			Consumer: anyConsumer, Stream: wire.ID(p.Stream), Topic: wire.ID(p.Topic), Partition: wire.SomePartition(p.ID),
			Strategy: wire.FromOffset(from), Count: count,
		})
		if count > 2 {
			q.maxReply = maxPollReply
		}
		if polled, err := get(ctx, r, &p, q, (*decoder).polled); count == 1 || !errors.Is(err, errReplyTooLarge) {
			return polled, err
		}
	}
}
