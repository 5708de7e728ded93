package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Batches that wait for a grant fail one by one. The second must not be accepted alone: a client may take its success for that of both.
func TestTransactionalBatchCannotOvertakeARefusedOne(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		createTopicOn(k, "alone", 2)
		p := k.producer(idAwayFrom(k, 2))
		time.Sleep(2 * time.Minute) // the next producer gets a higher id on any node
		younger := k.producer("younger")
		k.want("produce", younger.produce(12, 0, 0, "purged"), nil)
		k.want("commit", younger.commit(5), nil)
		k.wantCommitted("t", 0, "purged")
		f.with(0, func(ctx context.Context, c *client.Client) error { return c.PurgeTopic(ctx, metadata.KafkaStream, "t") })
		k.wantCommitted("t", 0) // the partition has forgotten a higher id than p's

		p.topic = "alone"
		k.want("produce", p.produce(12, 0, 0, "a"), nil)
		n.halt(2)
		k.want("commit", p.commit(5), nil)
		p.topic = "t"
		k.want("the first batch", p.produce(12, 0, 0, "first"), kerr.NotEnoughReplicas)
		n.restart(2)
		p.rawKafka = k.another()
		p.awaitState("CompleteCommit")
		k.want("the second batch", p.at(p.leader("t", 0)()).produce(p.produceRequest(12, 0, 1, "second")), kerr.NotLeaderForPartition)
		k.want("the first batch again", p.produce(12, 0, 0, "first"), nil)
		k.want("the second batch again", p.produce(12, 0, 1, "second"), nil)
		k.want("commit", p.commit(5), nil)
		p.wantCommitted("t", 0, "first", "second")
	})
}

// Only in version 1 of KIP-890 can the missing batches belong to earlier transactions.
func TestTransactionCannotContinueWithoutItsFirstBatch(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		_, k := startRawKafka(f)
		p, old := k.producer("a"), k.producer("b")
		k.want("version 2", p.produce(12, 0, 1, "second"), kerr.OutOfOrderSequenceNumber)
		k.want("abort", p.abort(5), nil)
		k.want("the next transaction", p.produce(12, 0, 0, "next"), nil)
		k.want("commit", p.commit(5), nil)

		k.want("add", old.add(3, 0), nil)
		k.want("version 1", old.produce(11, 0, 1, "continued"), nil)
		k.want("commit", old.commit(4), nil)
		k.wantCommitted("t", 0, "next", "continued")
	})
}

func TestProducersThatAwaitAGrantLeaveMemoryToOthers(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.option = func(int) setupOption { return func(o *setup) { o.Memory = 128 << 20 } }
		n, k := startRawKafka(f)
		createTopicOn(k, "alone", 2)
		createTopicOn(k, "busy", 1)
		p := k.producer(idAwayFrom(k, 2))
		p.topic = "busy"
		value := strings.Repeat("x", 256<<10)
		plain := p.produceRequest(12, 1, 0, "")
		plain.TransactionID, plain.Topics[0].Partitions[0].Records = nil, oneRecordBatch(0, -1, -1, -1, value)
		k.want("a plain batch", k.submit(plain), nil)
		p.topic = "alone"
		k.want("produce", p.produce(12, 0, 0, "a"), nil)
		n.halt(2)
		k.want("commit", p.commit(5), nil)

		p.topic = "busy"
		held := p.produceRequest(12, 0, 0, value)
		for range n.s[1].Memory[memory.Requests].Size/int64(len(value)) + 4 {
			k.connect(kafkaAddressOf(1)).send(held)
		}
		time.Sleep(200 * time.Millisecond) // virtual: the requests arrive
		began := time.Now()
		if k.want("a plain batch", k.submit(plain), nil); time.Since(began) > 200*time.Millisecond {
			t.Errorf("a producer without transactions has waited for %v", time.Since(began))
		}
	})
}

// The only replica of a participant is lost. Its transactions wait, cheaply and visibly, until the operator discards it.
func TestUndeliverableMarkers(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		log := new(logText)
		f.log = slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
		n, k := startRawKafka(f)
		createTopicOn(k, "alone", 2)
		var producers []rawProducer
		for i := range 100 {
			p := k.producer(fmt.Sprint(i))
			p.topic = "alone"
			k.want("add", p.add(3, 0), nil)
			producers = append(producers, p)
		}
		first := producers[0]
		first.topic = "t"
		k.want("produce", first.produce(12, 0, 0, "a"), nil)
		n.halt(2)
		alone := n.s[0].Catalog().KafkaTopic("alone")
		f.replaceWithFile(2, f.only(2, fmt.Sprintf("streams/*/topics/%d/partitions/0-*", alone.ID)))
		n.restart(2)
		clear(k.conns)
		for _, p := range producers {
			k.want("commit", p.commit(5), nil)
		}
		k.wantCommitted("t", 0, "a")

		time.Sleep(5 * time.Second)
		before := n.s[2].Router.Counters.Served.Load()
		time.Sleep(10 * time.Second)
		if calls := n.s[2].Router.Counters.Served.Load() - before; calls > uint64(len(producers)) {
			t.Errorf("%d waiting transactions have caused %d calls in 10 s", len(producers), calls)
		}
		if want := fmt.Sprintf("stream=%d topic=%d partition=0 transactions=", alone.Stream, alone.ID); !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}

		n.halt(0) // the next leaders start over
		n.restart(0)
		clear(k.conns)
		first.awaitState("PrepareCommit")
		f.with(1, func(ctx context.Context, c *client.Client) error {
			return c.ForceDiscardPartition(ctx, metadata.KafkaStream, "alone", 0)
		})
		for _, p := range producers {
			p.awaitState("CompleteCommit")
		}
	})
}

func TestTransactionOfALostCoordinatorIsAborted(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.startStandalone(withKafka, func(c *Config) { c.Kafka.Address = kafkaAddressOf(1) })
		k := newRawKafka(f, 1)
		p := k.producer("a")
		k.want("produce", p.produce(12, 0, 0, "open"), nil)
		k.want("offset", p.sendOffset(5, "g", 1), nil)
		f.stop(1)
		dir := f.only(1, fmt.Sprintf("coordinators/%d-*", metadata.CoordinatorOf(p.name)))
		if err := errors.Join(f.disks[1].RemoveAll(dir), f.disks[1].MkdirAll(dir)); err != nil { // an empty directory accepts the loss
			t.Fatal(err)
		}
		f.startStandalone(withKafka, func(c *Config) { c.Kafka.Address = kafkaAddressOf(1) })
		clear(k.conns)
		k.want("commit", p.commit(5), kerr.InvalidProducerIDMapping)
		next := k.producer(p.name)
		k.want("produce", next.produce(12, 0, 0, "next"), nil)
		k.want("commit", next.commit(5), nil)
		time.Sleep(2 * time.Minute)
		k.wantCommitted("t", 0, "next")
		p.wantOffset("g", -1)
		if aborts := f.running[1].Transactions.LostAborts(); aborts != 2 {
			t.Errorf("%d aborts were counted, want those of the partition and of the group", aborts)
		}
	})
}

// A new replica needs the open transactions and the abort index records, and a corrupt index record is repaired from another replica.
func TestTransactionsSurviveMovesAndRepair(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		create := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "moved", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{0, 1}}},
		}}}
		k.want("CreateTopics", k.at(k.seed).call(create).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
		p, open := k.producer("a"), k.producer("open")
		p.topic, open.topic = "moved", "moved"
		var want []string
		leader, coordinator := k.at(k.leader("moved", 0)()), k.at(p.ownCoordinator()())
		for i := range 2100 {
			commit := i%100 == 0
			if k.want("produce", leader.produce(p.produceRequest(12, 0, 0, fmt.Sprint(i))), nil); commit {
				want = append(want, fmt.Sprint(i))
			}
			p.epoch = coordinator.call(p.endRequest(5, commit)).(*kmsg.EndTxnResponse).ProducerEpoch
		}
		k.want("produce", open.produce(12, 0, 0, "before"), nil)
		time.Sleep(2 * time.Second) // the primary writes an index record

		stream, topic := wire.Name(metadata.KafkaStream), wire.Name("moved")
		f.with(0, func(ctx context.Context, c *client.Client) error {
			return c.MoveReplica(ctx, metadata.KafkaStream, "moved", 0, "n0", "n2")
		})
		f.await("the move", func() bool {
			mp := n.s[2].Catalog().KafkaTopic("moved").Partitions[0]
			return mp.Holds(2) && !mp.Moving()
		})
		lead := func() {
			n.login(2).must(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: stream, Topic: topic, Target: "n2"}, nil)
			k.eventually("the transfer", func() bool { return nodeAt(k.leader("moved", 0)()) == 2 })
		}
		lead()
		k.want("produce", open.produce(12, 0, 1, "after"), nil)
		k.want("commit", open.commit(5), nil)
		want = append(want, "before", "after")
		k.wantCommitted("moved", 0, want...)

		n.halt(2)
		n.restart(2) // without the record in its caches
		clear(k.conns)
		f.awaitReady()
		lead()
		index := binary.LittleEndian.AppendUint64([]byte{0, 4, 0, 0}, uint64(p.id)) // the count of its aborts, and the first
		file := f.glob(2, fmt.Sprintf("streams/*/topics/%d/partitions/*/*/*.log", n.s[2].Catalog().KafkaTopic("moved").ID))[0]
		at := bytes.Index(f.readFile(2, file), index)
		if at < 0 {
			t.Fatal("the log has no abort index record")
		}
		f.flipBits(2, file, int64(at+100), 1)
		k.wantCommitted("moved", 0, want...)
	})
}

func TestTransactionsEndOnTheFullDisksOfACluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := range 3 {
			f.disks[i] = vfs.NewMem(uint64(i))
			f.disks[i].SetCapacity(8 << 20)
		}
		_, k := startRawKafka(f)
		committed, aborted, timedOut := k.producer("committed"), k.producer("aborted"), k.producer("timed out")
		for _, p := range []rawProducer{committed, aborted, timedOut} {
			k.want("produce", p.produce(12, 0, 0, p.name), nil)
		}
		k.want("offset", committed.sendOffset(5, "g", 1), nil)
		code, value := int16(0), strings.Repeat("x", 256<<10)
		for sequence := int32(0); code == 0; sequence++ {
			code = aborted.produce(12, 1, sequence, value)
		}
		k.want("produce on a full disk", code, kerr.KafkaStorageError)
		k.want("commit", committed.commit(5), nil)
		k.want("abort", aborted.abort(5), nil)
		aborted.awaitState("CompleteAbort")
		time.Sleep(time.Minute)
		k.wantCommitted("t", 0, "committed")
		committed.wantOffset("g", 1)
	})
}
