package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

const tunnelAddress = "tunnel:1"

// tunnel is a dialer that reaches one node under an address of its own. Advertised addresses lead to elsewhere, or nowhere if that is
// empty, until open is set.
type tunnel struct {
	next            client.Dialer
	node, elsewhere string
	open            atomic.Bool
}

func (d *tunnel) Dial(ctx context.Context, address string) (net.Conn, error) {
	switch {
	case address == tunnelAddress:
		address = d.node
	case d.open.Load():
	case d.elsewhere == "":
		return nil, errors.New("no route to host")
	default:
		address = d.elsewhere
	}
	return d.next.Dial(ctx, address)
}

func (d *tunnel) connect(ctx context.Context, t *testing.T) *client.Client {
	t.Helper()
	c, err := client.Connect(ctx, "iggy://iggy:iggy@"+tunnelAddress, func(o *client.Options) { o.Dialer = d })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestClientFallsBackToForwarding(t *testing.T) {
	t.Parallel()
	const stranger = 9
	for name, elsewhere := range map[string]string{
		"nowhere": "", "one node": fleet.HostOf(0) + ":8090", "another cluster": fleet.HostOf(stranger) + ":8090",
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n := fleet.StartNodes(f, nil)
				f.Start(stranger, fleet.Standalone)
				ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
				defer cancel()
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				d := &tunnel{next: f.Dialer(), node: n.S[0].Addr().String(), elsewhere: elsewhere}
				c := d.connect(ctx, t)
				_, err := c.EnsureTopic(ctx, "shop", name, client.TopicConfig{Partitions: 3})
				must(err)
				must(c.Warm(ctx, "shop", name))
				send := func() {
					for p := range uint32(3) {
						_, err := c.Send(ctx, "shop", name, wire.PartitionID(p), client.Message{Payload: fmt.Append(nil, p)})
						must(err)
					}
				}
				send()
				var got []string
				k := c.Consumer("shop", name, "g", client.InGroup(), client.CommitManually())
				for m, err := range k.Messages(ctx) {
					must(err)
					must(k.Commit(ctx, m))
					if got = append(got, string(m.Payload)); len(got) == 3 {
						break
					}
				}
				if slices.Sort(got); !slices.Equal(got, []string{"0", "1", "2"}) {
					t.Errorf("got %q", got)
				}
				if elsewhere == "" { // it routes again when it can
					d.open.Store(true)
					f.Await("data links", func() bool { send(); return c.RouterStats().Links >= 3 })
				}
			})
		})
	}
}

func TestClientNamesUnreachablePrimary(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Cluster.Forwarding = false })
		stream, topic := n.TopicOn(n.Login(0), 1)
		primary := n.S[n.Settled(stream, topic)[0]].Addr().String()
		c := (&tunnel{next: f.Dialer(), node: n.S[0].Addr().String()}).connect(t.Context(), t)
		spell := func(id wire.Identifier) string {
			if number, ok := id.Number(); ok {
				return client.ID(number)
			}
			return id.String()
		}
		for name, request := range map[string]func(context.Context) error{
			"send": func(ctx context.Context) error {
				_, err := c.Send(ctx, spell(stream), spell(topic), wire.PartitionID(0), client.Message{Payload: []byte("m")})
				return err
			},
			"poll": func(ctx context.Context) error {
				_, err := c.Poll(ctx, client.PollRequest{Stream: spell(stream), Topic: spell(topic)})
				return err
			},
		} {
			fleet.Eventually(t, func() bool { // a deadline may pass before the first dial
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				err := request(ctx)
				if err == nil {
					t.Fatalf("the %s succeeded", name)
				}
				return strings.Contains(err.Error(), primary)
			})
		}
	})
}
