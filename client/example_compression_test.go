package client_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/whippetmq/whippet/client"
)

// Batches are compressed by the producer and stored as they are. Consumers need no setting.
func ExampleWithCompression() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"), client.WithCompression(client.Zstd))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "views", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}

	producer := c.Producer("shop", "views", client.WithLinger(5*time.Millisecond)) // larger batches compress better
	for i := range 1000 {
		view := client.Message{Payload: fmt.Appendf(nil, `{"page":"/products/%d","referrer":"https://example.com/search"}`, i)}
		if err := producer.Enqueue(ctx, view, nil); err != nil {
			log.Print(err)
			return
		}
	}
	if err := producer.Close(ctx); err != nil {
		log.Print(err)
		return
	}

	polled, err := c.Poll(ctx, client.PollRequest{Stream: "shop", Topic: "views", Count: 1})
	if err != nil {
		log.Print(err)
		return
	}
	for message := range polled.Messages() {
		fmt.Printf("%s\n", message.Payload)
	}
	// Output: {"page":"/products/0","referrer":"https://example.com/search"}
}
