// Copy copies one topic to another exactly once, even if it is stopped or killed. The ID of each copy holds the offset of its original,
// so the latest copy determines where to resume, and there is no separate checkpoint that could disagree with it.
//
// That requires a copy without gaps, so it sends one message at a time, and stops at the first that fails. With Enqueue, later messages
// could be written after a failed one. For more throughput use transactions, as in examples/invoices.
//
// Run only one instance at a time: two would copy the same messages.
//
//	WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run ./examples/copy
package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

const stream, from, to = "shop", "orders", "orders-copy"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		return err
	}
	defer c.Close()
	source, err := c.EnsureTopic(ctx, stream, from, client.TopicConfig{Partitions: 3})
	if err != nil {
		return err
	}
	if _, err := c.EnsureTopic(ctx, stream, to, client.TopicConfig{Partitions: source.PartitionsCount}); err != nil {
		return err
	}

	reader := c.Consumer(stream, from, "")
	for partition := range source.PartitionsCount {
		next, err := resumeOffset(ctx, c, partition)
		if err != nil {
			return err
		}
		reader.Seek(partition, next)
	}
	writer := c.Producer(stream, to, client.WithPartitioner(samePartition{}))
	for message, err := range reader.Messages(ctx) {
		if err != nil {
			log.Print(err) // a transient error is retried; a fatal one ends the loop
			continue
		}
		original := client.Message{
			ID:  wire.U128{Lo: message.Offset + 1}, // with ID 0, the client would generate one
			Key: binary.LittleEndian.AppendUint32(nil, message.Partition), Payload: message.Payload,
			HeadersBytes: message.HeadersBytes, OriginTimestamp: message.OriginTimestamp,
		}
		sending := context.WithoutCancel(ctx) // Ctrl-C waits for the outcome, so that the next run sees every stored copy
		if _, err = writer.Send(sending, original); errors.Is(err, client.ErrOutcomeUnknown) {
			err = writer.Resolve(sending)
		}
		if err != nil {
			return fmt.Errorf("copy offset %d of partition %d: %w", message.Offset, message.Partition, err)
		}
	}
	if ctx.Err() == nil {
		return errors.New("stopped by a fatal error")
	}
	return nil
}

// resumeOffset returns the offset of the first message in a partition that has not been copied.
func resumeOffset(ctx context.Context, c *client.Client, partition uint32) (uint64, error) {
	newest, err := c.Poll(ctx, client.PollRequest{Stream: stream, Topic: to, Partition: partition, Strategy: wire.FromLast(), Count: 1})
	if err != nil {
		return 0, err
	}
	next := uint64(0)
	for message := range newest.Messages() {
		next = message.ID.Lo
	}
	fmt.Printf("partition %d: resuming at offset %d\n", partition, next)
	return next, nil
}

// samePartition sends a copy to the partition of its original, which is encoded in the key.
type samePartition struct{}

func (samePartition) Partition(m *client.Message, _ uint32) uint32 {
	return binary.LittleEndian.Uint32(m.Key)
}
