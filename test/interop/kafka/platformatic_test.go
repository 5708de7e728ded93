package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Version 1 of @platformatic/kafka can fetch only by topic id.
func TestPlatformaticConsumes(t *testing.T) {
	c := startWhippet(t, 1)
	c.createTopic(t, "orders", 1)
	check(t, c.open(t).ProduceSync(deadline(t), &kgo.Record{Topic: "orders", Value: []byte("a")}).FirstErr())
	check(t, awaitExit(t, launch(t, "platformatic", append(nodeJS("reader_platformatic.cjs")(t), c.brokers, "orders")...)))
}
