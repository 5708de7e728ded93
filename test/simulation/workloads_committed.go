package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// readCommittedWithKafka follows partitions with the isolation level read_committed, each time from another offset. It also watches
// their ends, which must not fall.
func readCommittedWithKafka(a *actor) {
	admin := kadm.NewClient(a.newKafkaClient(kgo.WithContext(a.ctx)))
	defer admin.Close()
	for a.pause(time.Second) {
		p := a.topic.partition(a.topic.anyPartition(a.rng))
		stable, err := a.listOffset(p, "the last stable offset", admin.ListCommittedOffsets)
		if err != nil {
			continue
		}
		if _, err := a.listOffset(p, "the high watermark", admin.ListEndOffsets); err == nil && oneIn(a.rng, 2) {
			a.followCommitted(p, pick(a.rng, 0, a.rng.Int64N(stable+1), max(0, stable-a.rng.Int64N(10))))
		}
	}
}

// offsetLister is a method of kadm.Client.
type offsetLister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// listOffset records and returns an end of a partition. To the model it is an offset that must not go back.
func (a *actor) listOffset(p model.Partition, name string, list offsetLister) (int64, error) {
	var end kadm.ListedOffset
	began := a.now()
	err := a.callKafka(a.ctx, a.name, "list "+name, func(ctx context.Context) error {
		listed, err := list(ctx, a.topic.kafkaName())
		var found bool
		if end, found = listed.Lookup(a.topic.kafkaName(), int32(p.ID)); !found || end.Err != nil {
			return errors.Join(err, end.Err, errNothingToDo)
		}
		return nil
	})
	if err == nil {
		a.history.Offset(model.Offset{Consumer: name, Partition: p, Span: a.since(began), Offset: end.Offset})
		a.succeeded()
	}
	return end.Offset, err
}

// followCommitted consumes for a few seconds. Small fetches begin and end inside transactions.
func (a *actor) followCommitted(p model.Partition, from int64) {
	c := a.newKafkaClient(
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{a.topic.kafkaName(): {int32(p.ID): kgo.NewOffset().At(from)}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(pick[int32](a.rng, 1, 2<<10, 1<<20)), kgo.WithContext(a.ctx))
	defer c.Close()
	ctx, cancel := context.WithTimeout(a.ctx, upTo(a.rng, 4*time.Second))
	defer cancel()
	received := deliveries{next: map[model.Partition]uint64{p: uint64(from)}}
	for polls := 0; polls < 20 && ctx.Err() == nil; polls++ {
		for _, r := range c.PollFetches(ctx).Records() {
			received.record(a, p, a.kafkaRecord(a.topic, r))
		}
	}
}
