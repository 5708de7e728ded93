// Embedded runs a server inside the application's own process. It stores its data in the directory "data".
//
//	go run ./examples/embedded
package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) (err error) {
	config := server.DefaultConfig()
	config.Path = "data"
	config.Root.Username, config.Root.Password = "app", "only-for-this-program"
	config.TCP.Address = "127.0.0.1:0" // any free port; the other transports are off
	config.HTTP.Enabled, config.QUIC.Enabled, config.WebSocket.Enabled = false, false, false
	warnings := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	node, err := server.Start(ctx, config, server.WithLogger(warnings))
	if err != nil {
		return err
	}
	defer func() {
		if closed := node.Close(ctx); err == nil {
			err = closed
		}
	}()

	c, err := client.Connect(ctx, "iggy://app:only-for-this-program@"+node.Addr().String())
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.EnsureTopic(ctx, "app", "starts", client.TopicConfig{Partitions: 1}); err != nil {
		return err
	}
	stored, err := c.Producer("app", "starts").Send(ctx, client.Message{Payload: []byte("started")})
	if err != nil {
		return err
	}
	fmt.Printf("this was start number %d\n", stored.Offset+1)
	return nil
}
