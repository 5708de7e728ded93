// Workers is a member of a consumer group: start and stop any number of instances. A failed message is retried after a delay, and
// is sent to a dead-letter topic after three attempts, so that it does not block its partition.
//
//	WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run ./examples/workers
//	whippet message send shop parcels 'a book' 'something broken'
//	whippet message poll shop lost-parcels --follow
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/whippetmq/whippet/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for _, topic := range []string{"parcels", "lost-parcels"} {
		if _, err := c.EnsureTopic(ctx, "shop", topic, client.TopicConfig{Partitions: 6}); err != nil {
			log.Fatal(err)
		}
	}

	worker := c.Consumer("shop", "parcels", "delivery", client.InGroup(),
		client.WithDeadLetter("shop", "lost-parcels", 3), client.WithRetryPause(100*time.Millisecond, time.Minute))
	for parcel, err := range worker.Messages(ctx) {
		if err != nil {
			log.Print(err) // a transient error is retried; a fatal one ends the loop
			continue
		}
		if err := deliver(parcel); err != nil {
			worker.Retry(parcel, err)
		}
	}
	if ctx.Err() == nil {
		log.Fatal("stopped by a fatal error") // such as a missing topic, which EnsureTopic can create
	}
}

func deliver(parcel client.Received) error {
	if bytes.Contains(parcel.Payload, []byte("broken")) {
		return errors.New("delivery failed")
	}
	_, err := fmt.Printf("delivered %s\n", parcel.Payload)
	return err
}
