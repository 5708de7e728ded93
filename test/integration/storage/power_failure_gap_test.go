package storage

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// losePower restarts a node with a part of its unflushed writes, which the seed chooses.
func losePower(f *fleet.Fleet, i int, seed uint64, changes ...func(*server.Config)) {
	f.Kill(i)
	f.Disks[i] = f.Disks[i].RemountClone(seed)
	f.Start(i, changes...)
}

// sendToFirstPartition returns the offset of a message to the topic "t".
func sendToFirstPartition(f *fleet.Fleet, i int, stream, text string) (offset uint64) {
	f.T.Helper()
	f.With(i, func(ctx context.Context, c *client.Client) error {
		sent, err := c.Send(ctx, stream, "t", wire.PartitionID(0), client.Message{Payload: []byte(text)})
		offset = sent.Offset
		return err
	})
	return offset
}

func TestNoOffsetIsUsedTwiceAfterPowerFailures(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1)
		f.CreateTopic(1)
		last := sendToFirstPartition(f, 1, "s", "first")
		for round := range uint64(8) {
			switch losePower(f, 1, round); round % 4 { // nothing is sent between these restarts
			case 1:
				losePower(f, 1, round)
			case 2:
				f.Stop(1)
				f.Start(1)
			case 3:
				f.Kill(1)
				f.Start(1)
			}
			next := sendToFirstPartition(f, 1, "s", "after the gap")
			if next < last+partition.MinGap || next > last+1+partition.MinGap {
				t.Fatalf("round %d: offset %d follows %d", round, next, last)
			}
			last = sendToFirstPartition(f, 1, "s", "unflushed")
		}
		for _, stop := range []func(int){f.Kill, f.Stop} {
			stop(1)
			f.Start(1)
			if last++; sendToFirstPartition(f, 1, "s", "no gap") != last {
				t.Fatal("a restart with the page cache has skipped offsets")
			}
		}
	})
}

func TestPersistedTopicGetsNoGap(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1)
		createPersistedTopic(f)
		f.Send(1, "a")
		if losePower(f, 1, 1); sendToFirstPartition(f, 1, "s", "b") != 1 {
			t.Error("offsets were skipped")
		}
	})
}

func TestGapIsWrittenBeforeThePartitionMoves(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.First)
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Stop(1)
		f.Start(1, fleet.First)
		losePower(f, 1, 1, fleet.First)
		f.Start(2, fleet.Joining(1))
		f.Start(3, fleet.Joining(1))
		f.Settle()
		f.AwaitReplicas(fleet.JoinPartitions, fleet.JoinPartitions, fleet.JoinPartitions)
		f.Stop(1)
		if got := sendToFirstPartition(f, 2, "s", "b"); got != 1+partition.MinGap {
			t.Errorf("the new primary continues at %d", got)
		}
	})
}

func TestReadersCrossTheGapOfAPowerFailure(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		ctx, m := t.Context(), fleet.StartMirrorTarget(f, 1)
		m.StartWhippetSource()
		m.Create()
		sendToFirstPartition(f, fleet.SourceMachine, "kafka", "a")
		m.AwaitSynced("t")
		f.Stop(fleet.SourceMachine)
		f.Start(fleet.SourceMachine, fleet.WithKafka)
		losePower(f, fleet.SourceMachine, 1, fleet.WithKafka)
		sendToFirstPartition(f, fleet.SourceMachine, "kafka", "b")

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
				m.Must(err)
				for r := range polled.Messages() {
					note(r)
				}
			}
			check(reader)
		}

		source, vault := f.Connect(fleet.SourceMachine), fleet.LedgerVault()
		manifest, err := backup.Create(ctx, source, vault, backup.Options{})
		m.Must(err)
		f.Start(2)
		m.Must(backup.Restore(ctx, f.Connect(2), vault, manifest))
		consume("a consumer of the restored backup", f.Connect(2))
		m.AwaitSynced("t")
		consume("a consumer of the mirror", m.Admin)
		consume("a consumer", source)
		lags, err := source.Lags(ctx, "kafka", "t")
		if m.Must(err); len(lags) == 0 || slices.ContainsFunc(lags, func(l wire.Lag) bool { return l.Messages() != 0 }) {
			t.Errorf("lag after the last message: %+v", lags)
		}

		m.Must(source.CreateQueue(ctx, "kafka", "t", "q", client.QueueConfig{Configs: map[string]string{wire.QueueStart: "earliest"}}))
		queue := source.Queue("kafka", "t", "q")
		for range 3 {
			jobs, err := queue.Receive(ctx, 1, time.Second)
			m.Must(err)
			for _, job := range jobs {
				note(job.Received)
				m.Must(queue.Acknowledge(ctx, job.Accept()))
			}
		}
		check("a queue")
	})
}
