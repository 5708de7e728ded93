// Package example tests Kafka clients against Whippet in a container, on a random port.
package example

import (
	"context"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"
	"github.com/twmb/franz-go/pkg/kgo"
)

// startWhippet returns the address of a broker that is removed when the test ends.
func startWhippet(t *testing.T) string {
	t.Helper()
	ctx := t.Context()
	whippet, err := testcontainers.Run(ctx, "whippet:latest",
		testcontainers.WithCmd("up", "--advertise-file", "/tmp/advertised"), testcontainers.WithExposedPorts("9092/tcp"),
		testcontainers.WithWaitStrategy(wait.ForMappedPort("9092/tcp")))
	testcontainers.CleanupContainer(t, whippet)
	check(t, err)

	// The port is known only now. The broker waits for this file.
	address, err := whippet.PortEndpoint(ctx, "9092/tcp", "")
	check(t, err)
	check(t, whippet.CopyToContainer(ctx, []byte(address), "/tmp/advertised", 0o644))
	check(t, wait.ForLog("Whippet is running").WaitUntilReady(ctx, whippet))
	return address
}

func TestProduceAndConsume(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers(startWhippet(t)), kgo.AllowAutoTopicCreation(),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	check(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	check(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("a book")}).FirstErr())
	fetches := client.PollFetches(ctx)
	check(t, fetches.Err())
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "a book" {
		t.Errorf("consumed %v", records)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
