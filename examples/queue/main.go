// Queue is a worker of a work queue. Start any number of them: each job goes to one worker, a slow job delays no other, and the jobs of a
// worker that crashes are delivered again. A job is a duration to wait, such as "2s". Any other message goes to a dead-letter topic.
//
//	WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run ./examples/queue
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		return err
	}
	defer c.Close()
	for _, topic := range []string{"jobs", "jobs-dead"} {
		if _, err := c.EnsureTopic(ctx, "shop", topic, client.TopicConfig{}); err != nil {
			return err
		}
	}

	config := client.QueueConfig{LockDuration: 3 * time.Second, DeadLetterTopic: "shop/jobs-dead"}
	if err := c.EnsureQueue(ctx, "shop", "jobs", "runners", config); err != nil {
		return err
	}
	queue := c.Queue("shop", "jobs", "runners", client.WithConcurrency(8), client.WithDrainTimeout(time.Second),
		client.WithErrorHandler(func(err error) { log.Print(err) }))
	return queue.Work(ctx, func(ctx context.Context, job client.Delivery) error {
		duration, err := time.ParseDuration(string(job.Payload))
		if err != nil {
			return client.Reject(err) // a retry would not help
		}
		fmt.Printf("started %s, delivery %d\n", job.Payload, job.Deliveries)
		return process(ctx, duration) // nil accepts the job; an error retries it
	})
}

// process stands for real work, which must tolerate being repeated after a crash.
func process(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
		fmt.Println("finished", duration)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
