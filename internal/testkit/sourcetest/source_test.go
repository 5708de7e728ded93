package sourcetest

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
)

// franz-go's producer and consumer are the independent check of the encodings.
func TestConsumerGetsTheCommittedSurvivors(t *testing.T) {
	for name, release := range map[string]*kversion.Versions{"newest": nil, "2.4": kversion.V2_4_0()} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			network := simnet.New(1)
			s := Start(network.Listen("127.0.0.9:9092"), network.Listen("127.0.0.9:9093"))
			defer s.Close()
			s.SetRelease(release)
			s.CreateTopic("t", 1)
			p := s.Partition("t", 0)
			p.Append(Record{Key: "a", Value: "old"}, Record{Key: "b", Value: "kept"}, Record{Key: "expired"})
			p.Compact(0)
			p.Begin(Record{Key: "a", Value: "new"}, Record{Key: "deleted"}).Commit()
			p.Compact(time.Hour)
			p.Begin(Record{Key: "b", Value: "aborted"}).Abort()
			p.LoseTail(p.Append(Record{Value: "lost"}))

			dial := func(ctx context.Context, _, address string) (net.Conn, error) {
				return network.Dialer("127.0.0.1")(ctx, address)
			}
			c, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.9:9092"), kgo.Dialer(dial), kgo.DefaultProduceTopic("t"),
				kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if err := c.ProduceSync(ctx, kgo.StringRecord("produced")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			p.Begin(Record{Value: "open"})
			want, got := []Record{{1, "b", "kept"}, {3, "a", "new"}, {4, "deleted", ""}, {8, "", "produced"}}, []Record(nil)
			for len(got) < len(want) && ctx.Err() == nil {
				c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, Record{r.Offset, string(r.Key), string(r.Value)}) })
			}
			if !slices.Equal(got, want) || !slices.Equal(p.Records(), want) {
				t.Errorf("the consumer got %v and the source has %v, want %v", got, p.Records(), want)
			}
		})
	}
}
