package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// TestFullDiskHeals: a consumer falls behind, retention keeps for it what it has not read, and the disk fills up while producers go on.
// They are refused, and whoever signs in can poll. As soon as the consumer gets on there is room again, without a restart, and the next
// time alike. It gets everything that was acknowledged, once and in order.
func TestFullDiskHeals(t *testing.T) {
	rounds := 2
	if harness.Slow() {
		rounds = 10
	}
	r := newRig(t, wire.Option{Key: wire.OptSegmentSize, Value: wire.StringValue("1 MiB")},
		wire.Option{Key: wire.OptMessageExpiry, Value: wire.StringValue("1 s")})
	var log []harness.Logged
	read := func(ctx context.Context) error {
		polled, err := r.client.Poll(ctx, client.PollRequest{Stream: r.stream, Topic: r.topic, Consumer: wire.SingleConsumer(wire.ID(7)),
			Count: 8, AutoCommit: true})
		if err != nil {
			return err
		}
		for m := range polled.Messages() {
			log = append(log, harness.Logged{Offset: m.Offset, ID: m.ID, Payload: slices.Clone(m.Payload)})
		}
		return nil
	}
	if err := r.send(t); err != nil {
		t.Fatal(err)
	}
	if err := read(t.Context()); err != nil { // from now on the rest is kept for it
		t.Fatal(err)
	}
	refusals := make(chan error, 1)
	load := harness.Load{
		Stream: wire.Name(r.stream), Topic: wire.Name(r.topic), Partitions: []uint32{0}, Batch: batchSize, Size: valueSize,
		OnEnd: func(s harness.Record) {
			if s.Err != nil {
				select {
				case refusals <- s.Err:
				default:
				}
			}
		},
	}.Start(r.checker, r.client)
	others := filepath.Join(filepath.Dir(r.filler), "others")
	for range rounds {
		if err := harness.Await(t, oneSend, "the disk to be full", refusals); !errors.Is(err, wire.ErrCannotAppendMessage) {
			t.Fatalf("the refusal of a full disk is %v, want code 4010", err)
		}
		leaveFree(t, others, 64<<10) // others take what room is left as well
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
		visitor, err := r.ConnectTo(ctx, 0)
		if err != nil {
			t.Fatalf("sign in: %v", err)
		}
		polled, err := visitor.Poll(ctx, client.PollRequest{Stream: r.stream, Topic: r.topic, Strategy: wire.FromOffset(uint64(len(log))),
			Count: 1})
		if err != nil || polled.Count != 1 {
			t.Errorf("poll: %+v, %v", polled, err)
		}
		_ = visitor.Close()
		cancel()

		want := load.Acknowledged() + 40
		harness.Eventually(t, oneSend, "sends to be taken again", func(ctx context.Context) error {
			if err := read(ctx); err != nil || load.Acknowledged() >= want {
				return err
			}
			return harness.ErrNotYet
		})
		if err := os.Remove(others); err != nil {
			t.Fatal(err)
		}
		select {
		case <-refusals: // of the time when it was full
		default:
		}
	}
	load.MustStop(t)
	for before := -1; before < len(log); {
		before = len(log)
		if err := read(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.checker.Check(0, log); err != nil {
		t.Error(err)
	}
	t.Logf("%d messages of %d KiB in %v", len(log), valueSize>>10, r.checker.Now().Round(time.Second))
}
