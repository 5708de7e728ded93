// Command application is a producer or a group consumer on Iggy's Go SDK. Package iggysdk describes its arguments and output.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/apache/iggy/foreign/go/client"
	"github.com/apache/iggy/foreign/go/client/reader"
	"github.com/apache/iggy/foreign/go/client/tcp"
	iggy "github.com/apache/iggy/foreign/go/contracts"
	iggyerror "github.com/apache/iggy/foreign/go/errors"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: application produce|consume ADDRESS TOPIC")
	}
	ctx := context.Background()
	c := must(client.NewIggyClient(client.WithTcp(tcp.WithServerAddress(os.Args[2]))))
	check(c.Connect(ctx))
	must(c.LoginUser(ctx, "iggy", "iggy"))
	stream := must(iggy.NewIdentifier("shop"))
	topic := must(iggy.NewIdentifier(os.Args[3]))
	if os.Args[1] == "produce" {
		produce(ctx, c, stream, topic)
	} else {
		consume(ctx, c, stream, topic)
	}
	check(c.Close())
}

func produce(ctx context.Context, c iggy.Client, stream, topic iggy.Identifier) {
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var partition uint32
		var payload []byte
		must(fmt.Sscan(lines.Text(), &partition, &payload))
		messages := []iggy.IggyMessage{must(iggy.NewIggyMessage(payload))}
		_, err := c.SendMessages(ctx, stream, topic, iggy.PartitionId(partition), messages)
		if uncertain, ok := errors.AsType[iggyerror.OperationUncertain](err); ok {
			fmt.Printf("retrying %s\n", payload)
			err = c.ResolveOperation(ctx, uncertain.OperationID)
		}
		check(err)
		fmt.Printf("acknowledged %s\n", payload)
	}
}

func consume(ctx context.Context, c iggy.Client, stream, topic iggy.Identifier) {
	options := iggy.WaitPollOptions(5 * time.Second)
	options.Commit = iggy.AutoCommitPolicy(iggy.DefaultAutoCommit())
	group := iggy.NewGroupConsumer(must(iggy.NewIdentifier("billing")))
	consumer := must(reader.NewIggyConsumer(ctx, c, stream, topic, group, reader.WithPollOptions(options)))
	running, stop := context.WithCancel(ctx)
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		stop()
	}()
	fmt.Println("ready")
	err := consumer.Consume(running, func(_ context.Context, m reader.ReceivedMessage) error {
		fmt.Printf("delivered %s\n", m.Message.Payload)
		return nil
	})
	if running.Err() == nil {
		log.Fatalf("the consumer ended: %v", err)
	}
	check(consumer.Shutdown(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
