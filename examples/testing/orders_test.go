// Package testing shows how to test a producer against a real server, which whippettest starts in the test's process within
// milliseconds.
package testing

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
)

// placeOrder is the code under test.
func placeOrder(ctx context.Context, c *client.Client, item string) error {
	_, err := c.Producer("shop", "orders").Send(ctx, client.Message{Payload: []byte("one " + item)})
	return err
}

func TestOrderIsStored(t *testing.T) {
	c, err := client.Connect(t.Context(), whippettest.Start(t).ConnectionString())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.EnsureTopic(t.Context(), "shop", "orders", client.TopicConfig{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	if err := placeOrder(t.Context(), c, "book"); err != nil {
		t.Fatal(err)
	}
	for order, err := range c.Consumer("shop", "orders", "").Messages(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		if string(order.Payload) != "one book" {
			t.Errorf("got %q", order.Payload)
		}
		break
	}
}
