package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/whippetmq/whippet/client"
)

// Each example is a whole program. WHIPPET_CONNECT is the connection string that
// `whippet up` prints.

// A worker that sends and reads. Ctrl-C ends it after the message that it handles; the
// next run goes on behind that one.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{Partitions: 3}); err != nil {
		log.Fatal(err)
	}

	producer := c.Producer("shop", "orders")
	if _, err := producer.Send(ctx, client.Message{Payload: []byte("hello")}); err != nil {
		log.Fatal(err)
	}

	consumer := c.Consumer("shop", "orders", "billing") // offsets are committed under this name
	for message, err := range consumer.Messages(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", message.Payload)
		stop() // a real worker would continue until Ctrl-C
	}
	// Output: hello
}

// One message, and many in batches. Messages with one key stay in order.
func ExampleProducer() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "clicks", client.TopicConfig{Partitions: 3}); err != nil {
		log.Fatal(err)
	}

	producer := c.Producer("shop", "clicks")
	if _, err := producer.Send(ctx, client.Message{Payload: []byte("one")}); err != nil {
		log.Fatal(err)
	}
	for i := range 1000 {
		click := client.Message{Key: []byte("customer-7"), Payload: fmt.Appendf(nil, "click %d", i)}
		if err := producer.Enqueue(ctx, click, nil); err != nil {
			log.Fatal(err)
		}
	}
	if err := producer.Flush(ctx); err != nil { // nil: all of them were acknowledged
		log.Fatal(err)
	}
	fmt.Println("sent")
	// Output: sent
}

// A consumer goes on where the last one of its name stopped.
func ExampleConsumer() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "invoices", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}
	producer := c.Producer("shop", "invoices")
	for _, invoice := range []string{"first", "second", "third"} {
		if _, err := producer.Send(ctx, client.Message{Payload: []byte(invoice)}); err != nil {
			log.Fatal(err)
		}
	}

	for range 2 {
		for message, err := range c.Consumer("shop", "invoices", "accounting").Messages(ctx) {
			if err != nil {
				log.Fatal(err)
			}
			if string(message.Payload) == "second" {
				fmt.Println("the second is not handled yet")
				break
			}
			fmt.Printf("handled the %s\n", message.Payload)
		}
	}
	// Output:
	// handled the first
	// the second is not handled yet
	// the second is not handled yet
}

// A worker that shares a topic with others of its kind: run it as often as there is work for. Ctrl-C ends it after the
// message that it handles, and the others take over.
func ExampleInGroup() {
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

	worker := c.Consumer("shop", "parcels", "delivery", client.InGroup(), client.WithDeadLetter("shop", "lost-parcels", 5))
	for parcel, err := range worker.Messages(ctx) {
		if err != nil {
			log.Print(err) // a transient error is retried; a fatal one ends the loop
			continue
		}
		if err := deliver(parcel); err != nil {
			worker.Retry(parcel, err) // redelivered after a pause; sent to lost-parcels after five attempts
		}
	}
	if ctx.Err() == nil {
		log.Fatal("stopped by a fatal error") // for example, the topic does not exist
	}
}

func deliver(parcel client.Received) error {
	_, err := fmt.Printf("delivered %s\n", parcel.Payload)
	return err
}

// Without a name a consumer keeps no place, and starts where it is told to.
func ExampleFromTime() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "visits", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}
	if _, err := c.Producer("shop", "visits").Send(ctx, client.Message{Payload: []byte("a visit")}); err != nil {
		log.Fatal(err)
	}

	hourAgo := time.Now().Add(-time.Hour)
	for message, err := range c.Consumer("shop", "visits", "", client.FromTime(hourAgo)).Messages(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", message.Payload)
		break
	}
	// Output: a visit
}

// A topic that keeps its messages for a week, and acknowledges them when they are on
// disk. EnsureTopic may be called at every start.
func ExampleClient_EnsureTopic() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	topic, err := c.EnsureTopic(ctx, "shop", "payments", client.TopicConfig{
		Partitions: 6,
		Expiry:     7 * 24 * time.Hour,
		Persisted:  true,
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(topic.Name, topic.PartitionsCount)
	// Output: payments 6
}

// Lost answers are found out about by the client: a message that was sent again is there
// once. What is left is a write whose outcome was not known in time. Resolve asks again,
// and sends only what is not there.
func ExampleProducer_Resolve() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "transfers", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}

	producer := c.Producer("shop", "transfers")
	_, err = producer.Send(ctx, client.Message{Payload: []byte("100 to Ada")})
	for errors.Is(err, client.ErrOutcomeUnknown) {
		err = producer.Resolve(ctx)
	}
	if err != nil {
		log.Fatal(err) // it is not there, and will not be
	}
	fmt.Println("there, once")
	// Output: there, once
}
