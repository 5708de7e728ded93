package server

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// losePower restarts a node with a part of its unflushed writes, which the seed chooses.
func losePower(f *fleet, i int, seed uint64, changes ...func(*Config)) {
	f.kill(i)
	f.disks[i] = f.disks[i].RemountClone(seed)
	f.start(i, changes...)
}

// sendToFirstPartition returns the offset of a message to the topic "t".
func sendToFirstPartition(f *fleet, i int, stream, text string) (offset uint64) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		sent, err := c.Send(ctx, stream, "t", wire.PartitionID(0), client.Message{Payload: []byte(text)})
		offset = sent.Offset
		return err
	})
	return offset
}

func TestNoOffsetIsUsedTwiceAfterPowerFailures(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1)
		f.createTopic(1)
		last := sendToFirstPartition(f, 1, "s", "first")
		for round := range uint64(8) {
			switch losePower(f, 1, round); round % 4 { // nothing is sent between these restarts
			case 1:
				losePower(f, 1, round)
			case 2:
				f.stop(1)
				f.start(1)
			case 3:
				f.kill(1)
				f.start(1)
			}
			next := sendToFirstPartition(f, 1, "s", "after the gap")
			if next < last+partition.MinGap || next > last+1+partition.MinGap {
				t.Fatalf("round %d: offset %d follows %d", round, next, last)
			}
			last = sendToFirstPartition(f, 1, "s", "unflushed")
		}
		for _, stop := range []func(int){f.kill, f.stop} {
			stop(1)
			f.start(1)
			if last++; sendToFirstPartition(f, 1, "s", "no gap") != last {
				t.Fatal("a restart with the page cache has skipped offsets")
			}
		}
	})
}

func TestPersistedTopicGetsNoGap(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1)
		createPersistedTopic(f)
		f.send(1, "a")
		if losePower(f, 1, 1); sendToFirstPartition(f, 1, "s", "b") != 1 {
			t.Error("offsets were skipped")
		}
	})
}

func TestGapIsWrittenBeforeThePartitionMoves(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, first)
		f.createTopic(1)
		f.send(1, "a")
		f.stop(1)
		f.start(1, first)
		losePower(f, 1, 1, first)
		f.start(2, joining(1))
		f.start(3, joining(1))
		f.settle()
		f.awaitReplicas(joinPartitions, joinPartitions, joinPartitions)
		f.stop(1)
		if got := sendToFirstPartition(f, 2, "s", "b"); got != 1+partition.MinGap {
			t.Errorf("the new primary continues at %d", got)
		}
	})
}

func TestReadersCrossTheGapOfAPowerFailure(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		ctx, m := t.Context(), startMirrorTarget(f, 1)
		m.startWhippetSource()
		m.create()
		sendToFirstPartition(f, sourceMachine, "kafka", "a")
		m.awaitSynced("t")
		f.stop(sourceMachine)
		f.start(sourceMachine, withKafka)
		losePower(f, sourceMachine, 1, withKafka)
		sendToFirstPartition(f, sourceMachine, "kafka", "b")

		var got []string
		note := func(r client.Received) { got = append(got, fmt.Sprintf("%s@%d", r.Payload, r.Offset)) }
		check := func(reader string) {
			t.Helper()
			if want := []string{"a@0", fmt.Sprint("b@", 1+partition.MinGap)}; !slices.Equal(got, want) {
				t.Errorf("%s got %q, want %q", reader, got, want)
			}
			got = nil
		}
		consume := func(reader string, c *client.Client) {
			t.Helper()
			for range 3 {
				polled, err := c.Poll(ctx, client.PollRequest{Stream: "kafka", Topic: "t", Count: 1, AutoCommit: true})
				m.must(err)
				for r := range polled.Messages() {
					note(r)
				}
			}
			check(reader)
		}

		source, vault := f.connect(sourceMachine), ledgerVault()
		manifest, err := backup.Create(ctx, source, vault, backup.Options{})
		m.must(err)
		f.start(2)
		m.must(backup.Restore(ctx, f.connect(2), vault, manifest))
		consume("a consumer of the restored backup", f.connect(2))
		m.awaitSynced("t")
		consume("a consumer of the mirror", m.admin)
		consume("a consumer", source)
		lags, err := source.Lags(ctx, "kafka", "t")
		if m.must(err); len(lags) == 0 || slices.ContainsFunc(lags, func(l wire.Lag) bool { return l.Messages() != 0 }) {
			t.Errorf("lag after the last message: %+v", lags)
		}

		m.must(source.CreateQueue(ctx, "kafka", "t", "q", client.QueueConfig{Configs: map[string]string{wire.QueueStart: "earliest"}}))
		queue := source.Queue("kafka", "t", "q")
		for range 3 {
			jobs, err := queue.Receive(ctx, 1, time.Second)
			m.must(err)
			for _, job := range jobs {
				note(job.Received)
				m.must(queue.Acknowledge(ctx, job.Accept()))
			}
		}
		check("a queue")
	})
}
