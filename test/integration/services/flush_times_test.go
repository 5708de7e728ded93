package services

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

const (
	// flushTime exceeds the network latency of any measured step, so a step's whole flush times are its sequential flushes.
	flushTime = 30 * time.Millisecond
	// The first steps of a loop create files, and are not measured.
	warmUpSteps, measuredSteps = 3, 21
)

// flushRig is a cluster with the topic "t", whose flushes take flushTime during a measurement.
type flushRig struct {
	*fleet.Fleet

	kafka   *fleet.RawKafka
	delayed atomic.Bool
}

// runFlushRig runs a test on one node and on three.
func runFlushRig(t *testing.T, run func(*testing.T, *flushRig)) {
	t.Parallel()
	for name, start := range map[string]func(*fleet.Fleet){
		"one node":    func(f *fleet.Fleet) { f.StartStandalone(fleet.WithKafka) },
		"three nodes": func(f *fleet.Fleet) { fleet.StartNodes(f, fleet.WithKafka) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				r := &flushRig{Fleet: f}
				f.Fault = r.delayFlush
				start(f)
				r.kafka = fleet.NewRawKafka(f, 1)
				run(t, r)
			})
		})
	}
}

func (r *flushRig) delayFlush(op vfs.Op) error {
	if r.delayed.Load() && (op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir || op.Kind == vfs.OpSyncVolume) {
		time.Sleep(flushTime)
	}
	return nil
}

// wantAtMost runs a step in a loop, and limits its flush times. It takes the median, because a single step can meet a background flush.
func (r *flushRig) wantAtMost(flushes int, step func(i int)) {
	r.T.Helper()
	for i := range warmUpSteps {
		step(i)
	}
	r.delayed.Store(true)
	defer r.delayed.Store(false)
	var durations []time.Duration
	for i := range measuredSteps {
		began := time.Now()
		step(warmUpSteps + i)
		durations = append(durations, time.Since(began))
	}
	slices.Sort(durations)
	got := int(durations[measuredSteps/2] / flushTime)
	if got == 0 || got > flushes {
		r.T.Errorf("a step takes %d flush times of %v, want 1 to %d: %v", got, flushTime, flushes, durations)
	}
}

func (r *flushRig) check(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// The flushes are those of the addition, the batch, the decision and the marker.
func TestFlushTimesOfAKafkaTransaction(t *testing.T) {
	t.Parallel()
	for name, versions := range map[string]*kversion.Versions{"version 1": kversion.V3_6_0(), "version 2": kversion.Stable()} {
		// The marker is flushed during the pause, so the next transaction begins just after that flush.
		for _, pause := range []time.Duration{0, flushTime * 7 / 6} {
			t.Run(fmt.Sprint(name, " with a pause of ", pause), func(t *testing.T) {
				runFlushRig(t, func(t *testing.T, r *flushRig) {
					c := r.KafkaClient(1, kgo.MaxVersions(versions), kgo.TransactionalID("a"), kgo.DefaultProduceTopic("t"),
						kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
					defer c.Close()
					r.wantAtMost(4, func(int) {
						r.check(c.BeginTransaction())
						r.check(c.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr())
						r.check(c.EndTransaction(t.Context(), kgo.TryCommit))
						time.Sleep(pause)
					})
				})
			})
		}
	}
}

// The offsets take a second addition and a record in the group's coordinator. The two markers may miss each other's flush.
func TestFlushTimesOfATransactionWithOffsets(t *testing.T) {
	runFlushRig(t, func(_ *testing.T, r *flushRig) {
		p := r.kafka.Producer("a")
		r.wantAtMost(7, func(i int) {
			p.Want("Produce", p.Produce(12, 0, 0, "v"), nil)
			p.Want("TxnOffsetCommit", p.SendOffset(5, "g", int64(i)), nil)
			p.Want("EndTxn", p.Commit(5), nil)
		})
	})
}

func TestFlushTimesOfATransactor(t *testing.T) {
	runFlushRig(t, func(t *testing.T, r *flushRig) {
		tr, err := r.Connect(1).Transactor(t.Context(), "a")
		r.check(err)
		r.wantAtMost(4, func(int) {
			r.check(tr.Do(t.Context(), func(tx *client.Tx) error {
				tx.Send("kafka", "t", client.Message{Payload: []byte("v")})
				return nil
			}))
		})
	})
}

func TestFlushTimesOfAnOffsetCommit(t *testing.T) {
	runFlushRig(t, func(_ *testing.T, r *flushRig) {
		k := r.kafka
		code := func(resp *kmsg.OffsetCommitResponse) int16 { return resp.Topics[0].Partitions[0].ErrorCode }
		r.wantAtMost(1, func(i int) {
			req := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(i)}, {Partition: 1, Offset: int64(i)}}},
			}}
			k.Want("OffsetCommit", code(fleet.Routed(k, k.Coordinator(fleet.GroupKey, "g"), req, code)), nil)
		})
	})
}

// Each request acknowledges one record and acquires the next.
func TestFlushTimesOfAnAcknowledgement(t *testing.T) {
	runFlushRig(t, func(_ *testing.T, r *flushRig) {
		wantErrors(r.kafka, "configs", alterGroupConfigs(wire.QueueStart+"=earliest"))
		r.ProduceJobs(0, slices.Repeat([]string{"v"}, warmUpSteps+measuredSteps+1)...)
		c := r.kafka.ShareConsumer("m")
		c.Fetch("v:1", shareLimit(1, 1), fleet.ShareWaiting)
		r.wantAtMost(1, func(i int) { c.Fetch("v:1", shareLimit(1, 1), shareAcks(int64(i), shareAccept)) })
	})
}

// The flushes are those of the metadata, the replica's directory, its vote, its first entry and that entry's directories.
func TestFlushTimesOfATopicCreation(t *testing.T) {
	runFlushRig(t, func(_ *testing.T, r *flushRig) {
		k := r.kafka
		r.wantAtMost(5, func(i int) {
			resp := k.At(k.Seed).Call(fleet.TopicCreation(7, 1, fmt.Sprint("t", i))).(*kmsg.CreateTopicsResponse)
			k.Want("CreateTopics", resp.Topics[0].ErrorCode, nil)
		})
	})
}
