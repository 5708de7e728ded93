package protocol

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// burstRig is a connection to a standalone node, whose writes to the partitions' logs are counted.
type burstRig struct {
	*fleet.KafkaConn

	node   *fleet.Tenants
	writes atomic.Int32
}

func startBurstRig(f *fleet.Fleet) *burstRig {
	r := new(burstRig)
	f.Fault = func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.Contains(op.Name, "/partitions/") && strings.HasSuffix(op.Name, ".log") {
			r.writes.Add(1)
		}
		return nil
	}
	r.node = fleet.StartTenants(f)
	k := r.node.RawKafka("tenant")
	k.Eventually("the first record", func() bool {
		return k.At(k.Seed).Call(smallProduce(-1)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
	})
	r.KafkaConn = k.At(k.Seed)
	r.writes.Store(0)
	return r
}

func smallProduce(acks int16) *kmsg.ProduceRequest { return produceOf(acks, "x") }

func produceOf(acks int16, value string) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 11, Acks: acks, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "s.t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: fleet.OneRecordBatch(0, -1, -1, -1, value)}}},
	}}
}

func framesOf(requests ...kmsg.Request) (frames []byte) {
	for _, req := range requests {
		frames = append(frames, kmsg.NewRequestFormatter(kmsg.FormatterClientID("raw")).AppendRequest(nil, req, 1)...)
	}
	return frames
}

func (r *burstRig) write(frames []byte) {
	r.T.Helper()
	_, err := r.Write(frames)
	r.node.Check(err)
}

// wantOffsets reads a response for each offset, and returns how long that took.
func (r *burstRig) wantOffsets(offsets ...int64) time.Duration {
	r.T.Helper()
	began := time.Now()
	for _, want := range offsets {
		resp, err := r.Receive(smallProduce(-1))
		r.node.Check(err)
		if got := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; got.ErrorCode != 0 || got.BaseOffset != want {
			r.T.Fatalf("error %d and offset %d, want offset %d", got.ErrorCode, got.BaseOffset, want)
		}
	}
	return time.Since(began)
}

func TestPipelinedProducesShareAWrite(t *testing.T) {
	for name, c := range map[string]struct {
		acks    []int16
		offsets []int64
	}{
		"all are answered":          {[]int16{-1, -1, -1, -1, -1}, []int64{1, 2, 3, 4, 5}},
		"the last has no response":  {[]int16{-1, -1, 0}, []int64{1, 2}},
		"the first has no response": {[]int16{0, 1, 0, -1}, []int64{2, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				r := startBurstRig(f)
				var frames []byte
				for _, acks := range c.acks {
					frames = append(frames, framesOf(smallProduce(acks))...)
				}
				r.write(frames)
				r.wantOffsets(c.offsets...)
				if n := r.writes.Load(); n != 1 {
					t.Errorf("%d writes, want 1", n)
				}
			})
		})
	}
}

// Whatever follows two Produce requests, they are answered without waiting for it.
func TestBurstDoesNotWaitForTheNextRequest(t *testing.T) {
	next := framesOf(smallProduce(-1))
	refused := smallProduce(0)
	refused.Topics[0].Topic = "missing"
	longPoll := &kmsg.FetchRequest{Version: 11, MinBytes: 1, MaxBytes: 1 << 20, MaxWaitMillis: 30_000, SessionEpoch: -1}
	longPoll.Topics = []kmsg.FetchRequestTopic{{Topic: "s.t", Partitions: []kmsg.FetchRequestTopicPartition{
		{Partition: 1, CurrentLeaderEpoch: -1, PartitionMaxBytes: 1 << 20},
	}}}
	for name, follows := range map[string][]byte{
		"a part of a length":                    next[:3],
		"a part of a request":                   next[:len(next)-1],
		"a long poll":                           framesOf(longPoll),
		"an unknown API":                        {0, 0, 0, 2, 0x7f, 0x7f},
		"a malformed Produce request":           {0, 0, 0, 2, 0, 0},
		"a refusal that closes the connection":  framesOf(refused),
		"such a refusal, and another request":   framesOf(refused, smallProduce(-1)),
		"more requests than a burst can take":   slices.Repeat(next, 34),
		"a request that is larger than a burst": framesOf(produceOf(-1, strings.Repeat("x", 400<<10)))[:1000],
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				r := startBurstRig(f)
				r.write(next)
				alone := r.wantOffsets(1)
				r.write(slices.Concat(next, next, follows))
				if took := r.wantOffsets(2, 3); took > alone+time.Millisecond {
					t.Errorf("the responses took %v, and that of a single request %v", took, alone)
				}
			})
		})
	}
}

func TestBurstEndsWhileItsReaderWaitsForAQuota(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		r := startBurstRig(f)
		r.node.Limit(quota.Entity{ClientID: quota.Name("raw")}, quota.ProducerByteRate, 200)
		r.write(framesOf(produceOf(-1, strings.Repeat("x", 1000)), smallProduce(-1), smallProduce(-1)))
		if took := r.wantOffsets(1); took > 10*time.Millisecond {
			t.Errorf("the first response took %v", took)
		}
		if took := r.wantOffsets(2, 3); took < time.Second {
			t.Errorf("the others took only %v, so nothing has waited for the quota", took)
		}
	})
}
