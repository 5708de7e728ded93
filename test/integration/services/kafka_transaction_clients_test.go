package services

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// requestCounts is a hook that counts a client's requests by API.
type requestCounts struct {
	mu    sync.Mutex
	byKey map[int16]int
}

func (r *requestCounts) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byKey[key]++
}

// A pipeline copies its input to a topic that it creates, and aborts every third transaction. Then another instance fences it.
func TestFranzGoProcessesExactlyOnce(t *testing.T) {
	t.Parallel()
	for name, versions := range map[string]*kversion.Versions{"version 1": kversion.V3_6_0(), "version 2": kversion.Stable()} {
		t.Run(name, func(t *testing.T) {
			fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
				fleet.StartNodes(f, fleet.WithKafka)
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
				defer cancel()
				check := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				options := func(opts ...kgo.Opt) []kgo.Opt {
					return f.KafkaOptions(0, append(opts, kgo.MaxVersions(versions), kgo.AllowAutoTopicCreation(),
						kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
				}
				connect := func(opts ...kgo.Opt) *kgo.Client {
					c, err := kgo.NewClient(options(opts...)...)
					check(err)
					t.Cleanup(c.Close)
					return c
				}
				var want []string
				source := connect(kgo.TransactionalID("source"), kgo.DefaultProduceTopic("in"))
				for i := range 12 {
					want = append(want, fmt.Sprintf("%02d", i))
					check(errors.Join(source.BeginTransaction(), source.ProduceSync(ctx, kgo.StringRecord(want[i])).FirstErr()))
					check(source.EndTransaction(ctx, kgo.TryCommit))
				}

				counts := &requestCounts{byKey: map[int16]int{}}
				session, err := kgo.NewGroupTransactSession(options(
					kgo.TransactionalID("copy"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("in"), kgo.DefaultProduceTopic("out"), kgo.WithHooks(counts),
				)...)
				check(err)
				defer session.Close()
				for round, copied := 0, 0; copied < len(want); round++ {
					fetches := session.PollRecords(ctx, 2)
					check(errors.Join(fetches.Err(), session.Begin()))
					for _, r := range fetches.Records() {
						check(session.ProduceSync(ctx, kgo.SliceRecord(r.Value)).FirstErr())
					}
					committed, err := session.End(ctx, round%3 != 1)
					if check(err); committed {
						copied += fetches.NumRecords()
					}
				}
				counts.mu.Lock()
				adds := counts.byKey[kmsg.AddPartitionsToTxn.Int16()]
				counts.mu.Unlock()
				if (adds > 0) != (name == "version 1") {
					t.Errorf("the client has sent %d AddPartitionsToTxn requests", adds)
				}

				check(errors.Join(session.Begin(), session.ProduceSync(ctx, kgo.StringRecord("zombie")).FirstErr()))
				successor := connect(kgo.TransactionalID("copy"), kgo.DefaultProduceTopic("out"))
				check(successor.BeginTransaction())
				for range 3 { // one for each partition
					want = append(want, "end")
					check(successor.ProduceSync(ctx, kgo.StringRecord("end")).FirstErr())
				}
				check(successor.EndTransaction(ctx, kgo.TryCommit))
				if _, err := session.End(ctx, kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
					t.Errorf("the zombie's commit: %v", err)
				}

				var got []string
				for reader := connect(kgo.ConsumeTopics("out")); len(got) < 3 || got[len(got)-3] != "end"; slices.Sort(got) {
					fetches := reader.PollFetches(ctx)
					check(fetches.Err())
					fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
				}
				if !slices.Equal(got, want) {
					t.Errorf("the output is %q, want %q", got, want)
				}
			})
		})
	}
}

// The power fails in the middle of the second transaction.
func TestFranzGoTransactionSpansAPowerFailure(t *testing.T) {
	t.Parallel()
	for name, versions := range map[string]*kversion.Versions{"version 1": kversion.V3_6_0(), "version 2": kversion.Stable()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.RunPowerRig(t, func(t *testing.T, r *fleet.PowerRig) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
				defer cancel()
				check := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				c := r.KafkaClient(1, kgo.MaxVersions(versions), kgo.TransactionalID("a"), kgo.DefaultProduceTopic("t"),
					kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
				defer c.Close()
				for i := range 3 {
					check(c.BeginTransaction())
					check(c.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i, "a"))).FirstErr())
					if i == 1 {
						r.FailPower()
					}
					check(c.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i, "b"))).FirstErr())
					check(c.EndTransaction(ctx, kgo.TryCommit))
				}
				r.Kafka.WantCommitted("t", 0, "0a", "0b", "1a", "1b", "2a", "2b")
			})
		})
	}
}
