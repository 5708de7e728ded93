package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// readByTime reads some message, and then searches for its time in either protocol. The search must not end after that message.
func readByTime(a *actor) {
	c, admin := a.connect(client.WithRouting(oneIn(a.rng, 2))), kadm.NewClient(a.newKafkaClient())
	defer a.closeClient(c)
	defer admin.Close()
	ends := map[model.Partition]uint64{}
	for a.pause(1500 * time.Millisecond) {
		p := a.topic.partition(a.topic.anyPartition(a.rng))
		began, from := a.now(), a.rng.Uint64N(ends[p]+1)
		_, known, err := a.pollBy(c, p, wire.FromOffset(from))
		if ends[p] = known.CurrentOffset; err != nil || known.Timestamp == 0 {
			if err == nil {
				a.succeeded()
			}
			continue
		}
		strategy, searchedTo := wire.FromTimestamp(known.Timestamp), uint64(0)
		if oneIn(a.rng, 2) {
			found, err := a.searchWithKafka(admin, p, min(known.Timestamp, known.OriginTimestamp))
			if err != nil {
				continue
			}
			a.saw("with Kafka")
			strategy, searchedTo = wire.FromOffset(uint64(found)), uint64(found)
		} else if known.Timestamp > known.OriginTimestamp+uint64(time.Second.Microseconds()) {
			continue // a search may skip a message that was stamped in the future; the producer has the true time
		}
		if r, first, err := a.pollBy(c, p, strategy); err == nil {
			if r.Span.From, r.From, r.SearchedTo = began, known.Offset, searchedTo; len(r.Records) > 0 {
				r.From = min(r.From, first.Offset)
			}
			a.history.Read(r)
			a.succeeded()
		}
	}
}

// pollBy returns a read that starts at offset 0, and the fields of its first message that do not point into the reply.
func (a *actor) pollBy(c *client.Client, p model.Partition, start wire.PollingStrategy) (r model.Read, first client.Received, err error) {
	began := a.now()
	err = a.try("poll "+p.String(), func(ctx context.Context) error {
		polled, err := c.Poll(ctx, client.PollRequest{Stream: stream, Topic: p.Topic, Partition: p.ID, Strategy: start, Count: 5})
		if err != nil {
			return err
		}
		defer polled.Release()
		r = a.newRead(a.name, p, 0, began, polled)
		for first = range polled.Messages() {
			break
		}
		return nil
	})
	return r, first, err
}

func (a *actor) searchWithKafka(admin *kadm.Client, p model.Partition, micros uint64) (offset int64, err error) {
	err = a.callKafka(a.ctx, a.name, "search by time", func(ctx context.Context) error {
		listed, err := admin.ListOffsetsAfterMilli(ctx, int64(micros/1000), a.topic.kafkaName())
		found, ok := listed.Lookup(a.topic.kafkaName(), int32(p.ID))
		if offset = found.Offset; !ok || found.Err != nil || offset < 0 {
			return errors.Join(err, found.Err, errNothingToDo)
		}
		return nil
	})
	return offset, err
}

// commitWithKafka commits ascending offsets for a group without members, and fetches them.
func commitWithKafka(a *actor) {
	const group = "kafka-offsets"
	admin := kadm.NewClient(a.newKafkaClient())
	defer admin.Close()
	topic, p := a.topic.kafkaName(), a.topic.partition(a.topic.anyPartition(a.rng))
	for next := int64(0); a.pause(time.Second); {
		o, began := model.Offset{Consumer: group, Partition: p, Offset: -1, Kafka: true}, a.now()
		if a.callKafka(a.ctx, a.name, "fetch offsets", func(ctx context.Context) error {
			offsets, err := admin.FetchOffsets(ctx, group)
			if stored, ok := offsets.Lookup(topic, int32(p.ID)); ok {
				o.Offset = stored.At
			}
			return errors.Join(err, offsets.Error())
		}) == nil {
			o.Span = a.since(began)
			a.history.Offset(o)
		}
		// A commit that fails is repeated with the same offset, because it may still arrive.
		if began = a.now(); oneIn(a.rng, 2) && a.callKafka(a.ctx, a.name, "commit", func(ctx context.Context) error {
			var offsets kadm.Offsets
			offsets.AddOffset(topic, int32(p.ID), next, -1)
			return admin.CommitAllOffsets(ctx, group, offsets)
		}) == nil {
			o.Span, o.Offset, o.Stored = a.since(began), next, true
			a.history.Offset(o)
			a.succeeded()
			next++
		}
	}
}
