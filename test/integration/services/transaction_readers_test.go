package server

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/wire"
)

// Iggy's readers are on a node that does not lead the partition, which a Kafka producer writes in transactions.
func TestIggyReadersSeeOnlyCommittedMessages(t *testing.T) {
	t.Parallel()
	kafkaName := wire.Option{Key: "kafka_name", Value: wire.StringValue("orders")}
	t.Run("without a replica", func(t *testing.T) {
		t.Parallel()
		inVirtualTime(t, func(t *testing.T, machines *fleet) {
			checkIggyReaders(t, startFarTopic(machines, withKafka, kafkaName))
		})
	})
	t.Run("on a follower", func(t *testing.T) {
		t.Parallel()
		inVirtualTime(t, func(t *testing.T, machines *fleet) {
			f := &farTopic{nodes: startNodes(machines, withKafka), t: t}
			f.stream, f.topic = f.topicOn(f.nodes.login(0), 1, kafkaName)
			f.entry = (f.settled(f.stream, f.topic)[0] + 1) % len(f.s)
			f.raw = f.nodes.login(f.entry)
			checkIggyReaders(t, f)
		})
	})
}

func checkIggyReaders(t *testing.T, f *farTopic) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	producer := f.kafkaClient(0, kgo.TransactionalID("a"), kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	begin := func(values ...string) {
		t.Helper()
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for _, v := range values {
			if err := producer.ProduceSync(ctx, kgo.StringRecord(v)).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	end := func(how kgo.TransactionEndTry) {
		t.Helper()
		if err := producer.EndTransaction(ctx, how); err != nil {
			t.Fatal(err)
		}
	}
	entry, polling, fetching := f.s[f.entry], f.nodes.login(f.entry), dial(t, f.s[f.entry])
	deferred := newFetcher(t, entry)
	deferred.session = binary.LittleEndian.Uint64(deferred.tryLogin(fetching, rootCredentials).body[8:])
	polling.write(polling.frame(f.awaitFrom(0, 0)))
	fetching.write(deferred.fetchFrame(1, 0))
	awaitParked(t, entry, 2)

	begin("aborted")
	end(kgo.TryAbort) // offset 1
	begin("a", "b")
	f.wantPolled(pollRequest(f.stream, f.topic, 0, 0, 10), "")
	awaitParked(t, entry, 2)
	began := time.Now()
	end(kgo.TryCommit) // offset 4
	var polled wire.PolledMessages
	if err := polled.Decode(polling.read().body); err != nil || payloadsOf(polled.Records) != "a,b" || polled.CurrentOffset != 3 {
		t.Errorf("the long poll got %q up to %d: %v", payloadsOf(polled.Records), polled.CurrentOffset, err)
	}
	if got := sectionsOf(fetching.read()); got != "0:a,b→4" || time.Since(began) > time.Second {
		t.Errorf("the fetch got %s after %v", got, time.Since(began))
	}

	begin("aborted")
	end(kgo.TryAbort) // offset 6
	begin("open")
	who := wire.GroupConsumer(wire.Name("g"))
	f.must(&wire.CreateConsumerGroup{Stream: f.stream, Topic: f.topic, Name: "g"}, nil)
	f.must(&wire.JoinConsumerGroup{Stream: f.stream, Topic: f.topic, Group: who.ID}, nil)
	for _, from := range []wire.PollingStrategy{wire.FromFirst(), wire.FromLast(), wire.FromTimestamp(1), {Kind: wire.StrategyNext}} {
		q := pollRequest(f.stream, f.topic, 0, 0, 2)
		if q.Strategy = from; from.Kind == wire.StrategyNext {
			q.Consumer, q.AutoCommit = who, true
		}
		if got, reply := f.poll(q); strings.Join(got, ",") != "a,b" || reply.CurrentOffset != 3 {
			t.Errorf("%+v: %q, current offset %d", from, got, reply.CurrentOffset)
		}
	}
	if got, reply := f.poll(pollRequest(f.stream, f.topic, 0, 7, 10)); len(got) > 0 || reply.CurrentOffset != 6 {
		t.Errorf("after the readable end: %q, current offset %d", got, reply.CurrentOffset)
	}
	var offset wire.OffsetReply
	f.must(&wire.GetConsumerOffset{Consumer: who, Stream: f.stream, Topic: f.topic, Partition: wire.SomePartition(0)}, &offset)
	if p := f.details().Partitions[0]; p.CurrentOffset != 3 || offset != (wire.OffsetReply{CurrentOffset: 3, StoredOffset: 3}) {
		t.Errorf("partition %+v, offset %+v", p, offset)
	}
	var lags wire.Lags
	var activity wire.TopicActivities
	f.must(&wire.GetLags{Stream: f.stream, Topic: f.topic}, &lags)
	f.must(&wire.GetTopicActivity{}, &activity)
	if behind := activity.Streams[0].Topics[0].Groups[0].Behind; behind != 0 || len(lags.Lags) < 2 {
		t.Errorf("the group is behind by %d; lags %+v", behind, lags)
	}
	for _, l := range lags.Lags {
		if l.Messages() != 0 || l.Waiting != 0 {
			t.Errorf("a consumer that has read everything has %+v", l)
		}
	}

	// An abort releases the plain message that the transaction has held back.
	f.say(0, "c")
	fetching.write(deferred.fetchFrame(1, 0))
	awaitParked(t, entry, 1)
	began = time.Now()
	end(kgo.TryAbort)
	if got := sectionsOf(fetching.read()); got != "0:c→9" || time.Since(began) > time.Second {
		t.Errorf("the fetch got %s after %v", got, time.Since(began))
	}
}
