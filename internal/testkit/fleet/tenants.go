package fleet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

var OfTenant = quota.Entity{User: quota.Name("tenant")}

// Tenants is a fleet with the topic s/t of three partitions, and the users "tenant" and "neighbour", who may use and manage all topics.
type Tenants struct {
	*Fleet

	Root *client.Client
}

func StartTenants(f *Fleet, changes ...func(*server.Config)) *Tenants {
	f.T.Helper()
	f.Start(1, append([]func(*server.Config){WithAllProtocols}, changes...)...)
	n := AddTenants(f)
	_, err := n.Root.EnsureTopic(f.T.Context(), "s", "t", client.TopicConfig{Partitions: 3})
	n.Check(err)
	return n
}

func AddTenants(f *Fleet) *Tenants {
	f.T.Helper()
	n := &Tenants{Fleet: f, Root: f.Connect(1)}
	for _, name := range []string{"tenant", "neighbour"} {
		_, err := n.Root.CreateUser(f.T.Context(), wire.CreateUser{
			Username: name, Password: name, Status: wire.UserActive,
			Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ManageStreams: true, PollMessages: true, SendMessages: true}},
		})
		n.Check(err)
	}
	return n
}

func (n *Tenants) Check(err error) {
	n.T.Helper()
	if err != nil {
		n.T.Fatal(err)
	}
}

// Limit sets a quota, or removes it if the value is 0.
func (n *Tenants) Limit(entity quota.Entity, key quota.Key, value float64) {
	n.T.Helper()
	conn := n.Running[1].Broker.ConnectKafka(netip.AddrPort{})
	defer conn.Close()
	n.Check(conn.LoginAnonymous("iggy"))
	access, err := conn.Access()
	n.Check(err)
	changes := []quota.Change{{Entity: entity, Key: key, Value: value, Remove: value == 0}}
	n.Check(n.Running[1].Admin.Access.AlterQuotas(n.T.Context(), access, changes, false))
}

func (n *Tenants) Iggy(user string, opts ...client.Option) *client.Client {
	return n.Connect(1, append(opts, client.WithCredentials(user, user))...)
}

// HTTP returns a function that makes a user's requests over one connection.
func (n *Tenants) HTTP(user string) func(method, path, body string) (*http.Response, string) {
	c := n.Iggy(user)
	token, err := c.CreateToken(n.T.Context(), wire.NewID().Hex()[:20], time.Hour)
	n.Check(errors.Join(err, c.Close()))
	transport := &http.Transport{DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return n.Dialer()(ctx, to) }}
	n.T.Cleanup(transport.CloseIdleConnections)
	return func(method, path, body string) (*http.Response, string) {
		req, _ := http.NewRequest(method, "http://"+HostOf(1)+":3000"+path, strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Content-Type", "application/json")
		resp, err := transport.RoundTrip(req)
		if err != nil {
			n.T.Error(err)
			return new(http.Response), ""
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return resp, string(text)
	}
}

func (n *Tenants) RawKafka(user string) *RawKafka {
	return &RawKafka{T: n.T, Dial: n.Dialer(), Seed: HostOf(1) + ":9092", Login: "\x00" + user + "\x00" + user, Conns: map[string]*KafkaConn{}}
}
