package cluster

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/carrier/rest"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestHTTPClientLeavesANodeThatCannotServe(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*fleet.Fleet){
		"stopped": func(f *fleet.Fleet) { f.Stop(1) },
		"cut off": func(f *fleet.Fleet) {
			f.CutLinks(true, 1, 2, 3)
			f.Await("n1 to notice the cut", f.Running[1].CutOff)
		},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				led := f.StartWithTopic(client.TopicConfig{Partitions: 3}, func(c *server.Config) { c.HTTP.Enabled = true })
				dial := func(ctx context.Context, _, to string) (net.Conn, error) {
					return f.Net.Dialer(fleet.ClientsHost)(ctx, to)
				}
				c, err := client.New(client.Options{
					Username: "iggy", Password: "iggy", Transport: client.HTTP, Addresses: []string{fleet.HostOf(1) + ":3000", fleet.HostOf(2) + ":3000"},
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
				defer f.CutLinks(false, 1, 2, 3)
				ctx, cancel := context.WithTimeout(t.Context(), fleet.StallBound)
				defer cancel()
				if _, err := c.Send(ctx, "s", "t", wire.PartitionID(led[2][0]), client.Message{Payload: []byte("a")}); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
