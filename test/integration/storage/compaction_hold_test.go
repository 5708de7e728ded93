package storage

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/wire"
)

// holdingNode returns a node that has refused a send for a pass, or 0.
func holdingNode(f *fleet.Fleet) int {
	for i, s := range f.Running {
		if s.CompactionStats().HeldSends > 0 {
			return i
		}
	}
	return 0
}

func TestBurstWaitsForCompaction(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		partitions             int
		failover, largePrimary bool
	}{
		"six partitions":  {partitions: 6},
		"small followers": {partitions: 1, largePrimary: true},
		"failover":        {partitions: 1, failover: true},
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, func(t *testing.T, a *archive) {
				for i := 1; i <= 3; i++ {
					a.Disks[i] = vfs.NewMem(uint64(i))
					a.Disks[i].SetCapacity(fleet.TableDisk)
					a.Start(i, fleet.Founder(i, 3), fleet.WithKafka)
				}
				a.Settle()
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				a.must(fleet.ErrorOf(a.Connect(1).EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: uint32(tt.partitions), Compacted: true})))
				producer := a.KafkaClient(1, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(40<<10),
					kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(250*time.Millisecond))
				defer producer.Close()
				a.must(producer.ProduceSync(ctx, fleet.TableRecord(0, tt.partitions)).FirstErr())
				if s := a.Running[1]; tt.largePrimary {
					a.Disks[int(s.Primary(s.Catalog().KafkaTopic("s.t").Partitions[0]))].SetCapacity(0)
				}

				const updates = 4 * fleet.TableKeys
				for n := 1; n < updates; n++ {
					producer.Produce(ctx, fleet.TableRecord(n, tt.partitions), func(r *kgo.Record, err error) {
						if err != nil || r.Offset != int64(n/tt.partitions) {
							t.Errorf("update %d has offset %d: %v", n, r.Offset, err)
						}
					})
				}
				reader := 1
				if tt.failover {
					poller := testwait.Poller{MinPause: time.Millisecond, MaxPause: time.Millisecond}
					if !poller.Holds(time.Minute, func() bool { return holdingNode(a.Fleet) != 0 }) {
						t.Fatal("no send was held")
					}
					reader = holdingNode(a.Fleet)%3 + 1
					a.Kill(holdingNode(a.Fleet))
				}
				a.must(producer.Flush(ctx))
				for i, s := range a.Running {
					if stats := s.CompactionStats(); stats.Failures > 0 {
						t.Errorf("n%d: %+v", i, stats)
					}
				}

				consumer := a.KafkaClient(reader, kgo.ConsumeTopics("s.t"))
				defer consumer.Close()
				for current := 0; current < fleet.TableKeys; {
					fetches := consumer.PollFetches(ctx)
					a.must(fetches.Err())
					for r := range fetches.RecordsAll() {
						if key, _ := strconv.Atoi(string(r.Key)); bytes.Equal(r.Value, fleet.TableRecord(updates-fleet.TableKeys+key, tt.partitions).Value) {
							current++
						}
					}
				}
			})
		})
	}
}

// The Go producer reports each held message, and continues. The offsets prove that exactly the acknowledged ones are stored, in order.
func TestGoProducerContinuesAfterAHold(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Disks[1] = vfs.NewMem(1)
		a.Disks[1].SetCapacity(fleet.TableDisk)
		a.Start(1, fleet.Founder(1, 1))
		a.Settle()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		c := a.Connect(1)
		a.must(fleet.ErrorOf(c.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1, Compacted: true})))
		producer := c.Producer("s", "t", client.WithBatchMessages(4))
		var sent, stored, refused, storedBeforeHold int
		// A pass takes no virtual time, and may keep up with a burst. The bursts continue until one has outrun it.
		for ; refused == 0 || stored < storedBeforeHold+2*fleet.TableKeys; time.Sleep(100 * time.Millisecond) {
			if refused == 0 {
				storedBeforeHold = stored + fleet.TableKeys // at most
			}
			for range fleet.TableKeys {
				r := fleet.TableRecord(sent, 1)
				sent++
				a.must(producer.Enqueue(ctx, client.Message{Key: r.Key, Payload: r.Value}, func(conf client.Confirmation, err error) {
					if errors.Is(err, wire.ErrCannotAppendMessage) && !errors.Is(err, client.ErrOutcomeUnknown) {
						refused++
					} else if stored++; err != nil || conf.Offset != uint64(stored-1) {
						t.Errorf("acknowledgement %d has offset %d: %v", stored-1, conf.Offset, err)
					}
				}))
			}
			a.must(producer.Flush(ctx))
		}
		if holdingNode(a.Fleet) == 0 || stored+refused != sent {
			t.Errorf("%d sent, %d stored, %d refused; %+v", sent, stored, refused, a.Running[1].CompactionStats())
		}
	})
}
