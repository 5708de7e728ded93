package services

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// Iggy's readers are on a node that does not lead the partition, which a Kafka producer writes in transactions.
func TestIggyReadersSeeOnlyCommittedMessages(t *testing.T) {
	t.Parallel()
	kafkaName := wire.Option{Key: "kafka_name", Value: wire.StringValue("orders")}
	t.Run("without a replica", func(t *testing.T) {
		t.Parallel()
		fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
			checkIggyReaders(t, fleet.StartFarTopic(machines, fleet.WithKafka, kafkaName))
		})
	})
	t.Run("on a follower", func(t *testing.T) {
		t.Parallel()
		fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
			f := &fleet.FarTopic{Nodes: fleet.StartNodes(machines, fleet.WithKafka), T: t}
			f.Stream, f.Topic = f.TopicOn(f.Nodes.Login(0), 1, kafkaName)
			f.Entry = (f.Settled(f.Stream, f.Topic)[0] + 1) % len(f.S)
			f.Raw = f.Nodes.Login(f.Entry)
			checkIggyReaders(t, f)
		})
	})
}

func checkIggyReaders(t *testing.T, f *fleet.FarTopic) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	producer := f.KafkaClient(0, kgo.TransactionalID("a"), kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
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
	entry, polling, fetching := f.S[f.Entry], f.Nodes.Login(f.Entry), fleet.Dial(t, f.S[f.Entry])
	deferred := fleet.NewFetcher(t, entry)
	deferred.Session = binary.LittleEndian.Uint64(deferred.TryLogin(fetching, fleet.RootCredentials).Body[8:])
	polling.Write(polling.Frame(f.AwaitFrom(0, 0)))
	fetching.Write(deferred.FetchFrame(1, 0))
	fleet.AwaitParked(t, entry, 2)

	begin("aborted")
	end(kgo.TryAbort) // offset 1
	begin("a", "b")
	f.WantPolled(fleet.PollRequest(f.Stream, f.Topic, 0, 0, 10), "")
	fleet.AwaitParked(t, entry, 2)
	began := time.Now()
	end(kgo.TryCommit) // offset 4
	var polled wire.PolledMessages
	if err := polled.Decode(polling.Read().Body); err != nil || fleet.PayloadsOf(polled.Records) != "a,b" || polled.CurrentOffset != 3 {
		t.Errorf("the long poll got %q up to %d: %v", fleet.PayloadsOf(polled.Records), polled.CurrentOffset, err)
	}
	if got := fleet.SectionsOf(fetching.Read()); got != "0:a,b→4" || time.Since(began) > time.Second {
		t.Errorf("the fetch got %s after %v", got, time.Since(began))
	}

	begin("aborted")
	end(kgo.TryAbort) // offset 6
	begin("open")
	who := wire.GroupConsumer(wire.Name("g"))
	f.Must(&wire.CreateConsumerGroup{Stream: f.Stream, Topic: f.Topic, Name: "g"}, nil)
	f.Must(&wire.JoinConsumerGroup{Stream: f.Stream, Topic: f.Topic, Group: who.ID}, nil)
	for _, from := range []wire.PollingStrategy{wire.FromFirst(), wire.FromLast(), wire.FromTimestamp(1), {Kind: wire.StrategyNext}} {
		q := fleet.PollRequest(f.Stream, f.Topic, 0, 0, 2)
		if q.Strategy = from; from.Kind == wire.StrategyNext {
			q.Consumer, q.AutoCommit = who, true
		}
		if got, reply := f.Poll(q); strings.Join(got, ",") != "a,b" || reply.CurrentOffset != 3 {
			t.Errorf("%+v: %q, current offset %d", from, got, reply.CurrentOffset)
		}
	}
	if got, reply := f.Poll(fleet.PollRequest(f.Stream, f.Topic, 0, 7, 10)); len(got) > 0 || reply.CurrentOffset != 6 {
		t.Errorf("after the readable end: %q, current offset %d", got, reply.CurrentOffset)
	}
	var offset wire.OffsetReply
	f.Must(&wire.GetConsumerOffset{Consumer: who, Stream: f.Stream, Topic: f.Topic, Partition: wire.SomePartition(0)}, &offset)
	if p := f.Details().Partitions[0]; p.CurrentOffset != 3 || offset != (wire.OffsetReply{CurrentOffset: 3, StoredOffset: 3}) {
		t.Errorf("partition %+v, offset %+v", p, offset)
	}
	var lags wire.Lags
	var activity wire.TopicActivities
	f.Must(&wire.GetLags{Stream: f.Stream, Topic: f.Topic}, &lags)
	f.Must(&wire.GetTopicActivity{}, &activity)
	if behind := activity.Streams[0].Topics[0].Groups[0].Behind; behind != 4 || len(lags.Lags) < 2 {
		t.Errorf("the group is behind by %d; lags %+v", behind, lags)
	}
	for _, l := range lags.Lags {
		if blocked := l.PartitionID == 0; blocked && (l.Next != 4 || l.End != 8 || l.Waiting == 0) || !blocked && l.Messages()+l.Waiting != 0 {
			t.Errorf("a consumer that has read everything before the open transaction has %+v", l)
		}
	}

	// An abort releases the plain message that the transaction has held back.
	f.Say(0, "c")
	fetching.Write(deferred.FetchFrame(1, 0))
	fleet.AwaitParked(t, entry, 1)
	began = time.Now()
	end(kgo.TryAbort)
	if got := fleet.SectionsOf(fetching.Read()); got != "0:c→9" || time.Since(began) > time.Second {
		t.Errorf("the fetch got %s after %v", got, time.Since(began))
	}
}
