// Invoices writes an invoice and a ledger entry for each order exactly once, even if it is killed. A transaction commits both messages
// together with the order's offset. Several instances share the orders; give each its own name as the argument.
//
//	WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run ./examples/invoices
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/whippetmq/whippet/client"
)

func main() {
	instance := "1"
	if len(os.Args) > 1 {
		instance = os.Args[1]
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, instance); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, instance string) error {
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		return err
	}
	defer c.Close()
	for _, topic := range []string{"orders", "invoices", "ledger"} {
		if _, err := c.EnsureTopic(ctx, "shop", topic, client.TopicConfig{Partitions: 3}); err != nil {
			return err
		}
	}

	// The id is the same after a restart, which ends the previous run's transaction and fences that process if it is still alive.
	t, err := c.Transactor(ctx, "billing-"+instance)
	if err != nil {
		return err
	}
	orders := c.Consumer("shop", "orders", "billing", client.InGroup(), client.CommitManually())
	for order, err := range orders.Messages(ctx) {
		if err != nil {
			log.Print(err) // a transient error is retried; a fatal one ends the loop
			continue
		}
		err := t.Do(ctx, func(tx *client.Tx) error {
			tx.Commit(orders, order) // first, so that any failure redelivers the order
			tx.Send("shop", "invoices", client.Message{Payload: fmt.Appendf(nil, "invoice for %s", order.Payload)})
			tx.Send("shop", "ledger", client.Message{Payload: fmt.Appendf(nil, "sold %s", order.Payload)})
			return nil
		})
		switch {
		case errors.Is(err, client.ErrFenced):
			return err
		case err != nil:
			log.Print(err) // the order is delivered again, unless it has been committed
		default:
			fmt.Printf("billed %s\n", order.Payload)
		}
	}
	return errors.New("stopped by a fatal error")
}
