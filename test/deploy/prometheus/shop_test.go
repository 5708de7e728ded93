package prometheus

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

const (
	busyGroups     = 12
	busyPartitions = 48
)

// shop is a cluster with only Kafka's clients. Many groups keep up with the busy topic "clicks". The group "ledger" is stuck in the quiet
// topic "payments". The group "billing" has left "orders-v1" for "orders-v2".
type shop struct {
	*harness.Cluster

	t       *testing.T
	ledger  *kgo.Client
	billing *kgo.Client
	unread  *kgo.Record // by ledger
}

func openShop(t *testing.T) *shop {
	s := &shop{t: t, Cluster: harness.New(t, harness.Options{
		Nodes: 3, HTTP: true, Kafka: true, KafkaFounders: true, Spread: true, Heartbeat: harness.StableHeartbeat,
		Set: map[string]string{"http.metrics.token": strconv.Quote(metricsToken), "logging.level": `"info"`},
	})}
	producer := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for topic, partitions := range map[string]int32{"clicks": busyPartitions, "payments": 1, "orders-v1": 1, "orders-v2": 1} {
		_, err := kadm.NewClient(producer).CreateTopic(t.Context(), partitions, -1, nil, topic)
		must(t, err)
		must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic}, &kgo.Record{Topic: topic}).FirstErr())
	}

	s.ledger = s.member("ledger", "payments", kgo.DisableAutoCommit())
	must(t, s.ledger.CommitRecords(t.Context(), s.next(s.ledger)))
	s.unread = s.next(s.ledger)

	before := s.member("billing", "orders-v1", kgo.DisableAutoCommit())
	must(t, before.CommitRecords(t.Context(), s.next(before)))
	before.Close()
	s.billing = s.member("billing", "orders-v2", kgo.DisableAutoCommit())
	must(t, s.billing.CommitRecords(t.Context(), s.next(s.billing), s.next(s.billing)))

	s.startTraffic(producer)
	return s
}

func (s *shop) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.Node(0).KafkaAddr()))...)
	must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *shop) member(group, topic string, options ...kgo.Opt) *kgo.Client {
	return s.client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic))...)
}

func (s *shop) next(member *kgo.Client) *kgo.Record {
	ctx, cancel := context.WithTimeout(s.t.Context(), harness.Patience)
	defer cancel()
	fetched := member.PollRecords(ctx, 1)
	must(s.t, fetched.Err())
	return fetched.Records()[0]
}

// startTraffic runs until the test ends. The groups commit every five seconds, so each lags by a few records in most partitions.
func (s *shop) startTraffic(producer *kgo.Client) {
	ctx := s.t.Context()
	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		for ctx.Err() == nil {
			for i := range int32(4 * busyPartitions) {
				producer.Produce(ctx, &kgo.Record{Topic: "clicks", Partition: i % busyPartitions, Value: []byte("click")}, nil)
			}
			<-ticker.C
		}
	})
	for i := range busyGroups {
		member := s.member(fmt.Sprint("busy-", i), "clicks")
		running.Go(func() {
			for ctx.Err() == nil {
				member.PollFetches(ctx)
			}
		})
	}
}
