package server

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/carrier/rest"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

func TestHTTPClientLeavesANodeThatCannotServe(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*fleet){
		"stopped": func(f *fleet) { f.stop(1) },
		"cut off": func(f *fleet) {
			f.cutLinks(true, 1, 2, 3)
			f.await("n1 to notice the cut", f.running[1].cutOff)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				led := f.startWithTopic(client.TopicConfig{Partitions: 3}, func(c *Config) { c.HTTP.Enabled = true })
				dial := func(ctx context.Context, _, to string) (net.Conn, error) { return f.net.Dialer(clientsHost)(ctx, to) }
				c, err := client.New(client.Options{
					Username: "iggy", Password: "iggy", Transport: client.HTTP, Addresses: []string{hostOf(1) + ":3000", hostOf(2) + ":3000"},
					Dialer: simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
						return rest.DialWith(ctx, to, &http.Transport{DialContext: dial, DisableKeepAlives: true})
					}),
				})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				if err := c.Connect(t.Context()); err != nil {
					t.Fatal(err)
				}
				fault(f)
				defer f.cutLinks(false, 1, 2, 3)
				ctx, cancel := context.WithTimeout(t.Context(), stallBound)
				defer cancel()
				if _, err := c.Send(ctx, "s", "t", wire.PartitionID(led[2][0]), client.Message{Payload: []byte("a")}); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
