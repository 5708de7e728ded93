package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// Each example is a whole program. WHIPPET_CONNECT is the connection string that
// `whippet up` prints. Only the startup may end the process, and no loop retries without a limit, so
// that the rest can be copied into a request handler.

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

	producer := c.Producer("shop", "orders") // all goroutines can share it
	if _, err := producer.Send(ctx, client.Message{Payload: []byte("hello")}); err != nil {
		log.Print(err)
		return
	}

	consumer := c.Consumer("shop", "orders", "billing") // offsets are committed under this name
	for message, err := range consumer.Messages(ctx) {
		if err != nil {
			log.Print(err) // a transient error is retried; a fatal one ends the loop
			continue
		}
		fmt.Printf("%s\n", message.Payload)
		stop() // a real worker would continue until Ctrl-C
	}
	// Output: hello
}

// All requests of a service share one producer. After an outage it resumes by itself.
func ExampleProducer() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT")) // once, at startup
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "signups", client.TopicConfig{Partitions: 3}); err != nil {
		log.Fatal(err)
	}
	producer := c.Producer("shop", "signups")

	signUp := func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second)
		defer cancel()
		_, err := producer.Send(ctx, client.Message{Payload: []byte("signed up: " + r.FormValue("name"))})
		if errors.Is(err, client.ErrBlocked) {
			producer.Abandon() // the outcome of an earlier send will never be known; continue without it
		}
		if err != nil {
			log.Print(err) // with ErrOutcomeUnknown, the message may still be written
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(http.StatusAccepted)
	}

	response := httptest.NewRecorder()
	signUp(response, httptest.NewRequest(http.MethodPost, "/?name=Ada", nil))
	fmt.Println(response.Code)
	// Output: 202
}

// Many messages in batches. Messages with one key stay in order.
func ExampleProducer_Enqueue() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT")) // once, at startup
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "clicks", client.TopicConfig{Partitions: 3}); err != nil {
		log.Fatal(err)
	}

	sendClicks := func(ctx context.Context) (err error) {
		producer := c.Producer("shop", "clicks") // not shared, so that Close reports the failures of this call only
		for i := 0; i < 1000 && err == nil; i++ {
			err = producer.Enqueue(ctx, client.Message{Key: []byte("customer-7"), Payload: fmt.Appendf(nil, "click %d", i)}, nil)
		}
		return errors.Join(err, producer.Close(ctx)) // nil: all were acknowledged
	}

	fmt.Println(sendClicks(ctx))
	// Output: <nil>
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
			log.Print(err)
			return
		}
	}

	for range 2 {
		for message, err := range c.Consumer("shop", "invoices", "accounting").Messages(ctx) {
			if err != nil {
				log.Print(err) // a transient error is retried; a fatal one ends the loop
				continue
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
	if _, err := c.Send(ctx, "shop", "visits", wire.Balanced(), client.Message{Payload: []byte("a visit")}); err != nil {
		log.Print(err)
		return
	}

	hourAgo := time.Now().Add(-time.Hour)
	for message, err := range c.Consumer("shop", "visits", "", client.FromTime(hourAgo)).Messages(ctx) {
		if err != nil {
			log.Print(err) // a transient error is retried; a fatal one ends the loop
			continue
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

// A caller that needs a definite answer can wait longer for a send whose outcome was not known in time.
func ExampleProducer_Resolve() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT")) // once, at startup
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "transfers", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}

	transfer := func(ctx context.Context) string {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
		defer cancel()
		producer := c.Producer("shop", "transfers") // not shared, because Resolve reports on all messages of its producer
		defer producer.Close(ctx)
		_, err := producer.Send(ctx, client.Message{Payload: []byte("100 to Ada")})
		if errors.Is(err, client.ErrOutcomeUnknown) {
			if err = producer.Resolve(ctx); err != nil && !errors.Is(err, client.ErrNotAdmitted) {
				return "perhaps written"
			}
		}
		if err != nil {
			return "not written"
		}
		return "written once"
	}

	fmt.Println(transfer(ctx))
	// Output: written once
}

// Any number of workers share a queue's messages, and each message is retried separately.
func ExampleQueue_Work() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT")) // once, at startup
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "emails", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}
	if _, err := c.Send(ctx, "shop", "emails", wire.Balanced(), client.Message{Payload: []byte("welcome")}); err != nil {
		log.Print(err)
		return
	}

	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	err = c.Queue("shop", "emails", "senders", client.WithConcurrency(8)).Work(ctx, func(_ context.Context, email client.Delivery) error {
		defer stop() // a real worker would continue until Ctrl-C
		_, err := fmt.Printf("sent %s\n", email.Payload)
		return err // nil accepts the message, and an error retries it; see also Snooze and Reject
	})
	if err != nil {
		log.Print(err) // a fatal error, such as a deleted topic
	}
	// Output: sent welcome
}

// A transaction writes to several topics, or to none of them.
func ExampleTransactor() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT")) // once, at startup
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "shop", "sales", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}
	if _, err := c.EnsureTopic(ctx, "shop", "stock", client.TopicConfig{Partitions: 1}); err != nil {
		log.Fatal(err)
	}
	transactor, err := c.Transactor(ctx, "checkout-1") // once per process: it fences an earlier transactor with this id
	if err != nil {
		log.Fatal(err)
	}

	checkOut := func(ctx context.Context) error {
		return transactor.Do(ctx, func(tx *client.Tx) error {
			tx.Send("shop", "sales", client.Message{Payload: []byte("sold a book")})
			tx.Send("shop", "stock", client.Message{Payload: []byte("one book less")})
			return nil
		})
	}

	fmt.Println(checkOut(ctx))
	// Output: <nil>
}

// The client reads its token from a file that another process replaces.
func ExampleWithCredentialsFunc() {
	readToken := func(context.Context) (client.Credentials, error) {
		token, err := os.ReadFile("/run/secrets/whippet-token")
		return client.Credentials{Token: string(token)}, err
	}
	c, err := client.Connect(context.Background(), "whippet://unused@127.0.0.1:8090", client.WithCredentialsFunc(readToken))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
}
