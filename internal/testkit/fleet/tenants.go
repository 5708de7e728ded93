package server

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
	"github.com/whippetmq/whippet/wire"
)

var ofTenant = quota.Entity{User: quota.Name("tenant")}

// tenants is a fleet with the topic s/t of three partitions, and the users "tenant" and "neighbour", who may use and manage all topics.
type tenants struct {
	*fleet

	root *client.Client
}

func startTenants(f *fleet, changes ...func(*Config)) *tenants {
	f.t.Helper()
	f.start(1, append([]func(*Config){withAllProtocols}, changes...)...)
	n := addTenants(f)
	_, err := n.root.EnsureTopic(f.t.Context(), "s", "t", client.TopicConfig{Partitions: 3})
	n.check(err)
	return n
}

func addTenants(f *fleet) *tenants {
	f.t.Helper()
	n := &tenants{fleet: f, root: f.connect(1)}
	for _, name := range []string{"tenant", "neighbour"} {
		_, err := n.root.CreateUser(f.t.Context(), wire.CreateUser{
			Username: name, Password: name, Status: wire.UserActive,
			Permissions: &wire.Permissions{Global: wire.GlobalPermissions{ManageStreams: true, PollMessages: true, SendMessages: true}},
		})
		n.check(err)
	}
	return n
}

func (n *tenants) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// limit sets a quota, or removes it if the value is 0.
func (n *tenants) limit(entity quota.Entity, key quota.Key, value float64) {
	n.t.Helper()
	conn := n.running[1].Broker.ConnectKafka(netip.AddrPort{})
	defer conn.Close()
	n.check(conn.LoginAnonymous("iggy"))
	access, err := conn.Access()
	n.check(err)
	changes := []quota.Change{{Entity: entity, Key: key, Value: value, Remove: value == 0}}
	n.check(n.running[1].Admin.AlterQuotas(n.t.Context(), access, changes, false))
}

func (n *tenants) iggy(user string, opts ...client.Option) *client.Client {
	return n.connect(1, append(opts, client.WithCredentials(user, user))...)
}

// http returns a function that makes a user's requests over one connection.
func (n *tenants) http(user string) func(method, path, body string) (*http.Response, string) {
	c := n.iggy(user)
	token, err := c.CreateToken(n.t.Context(), wire.NewID().Hex()[:20], time.Hour)
	n.check(errors.Join(err, c.Close()))
	transport := &http.Transport{DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return n.dialer()(ctx, to) }}
	n.t.Cleanup(transport.CloseIdleConnections)
	return func(method, path, body string) (*http.Response, string) {
		req, _ := http.NewRequest(method, "http://"+hostOf(1)+":3000"+path, strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+token)
		req.Header.Set("Content-Type", "application/json")
		resp, err := transport.RoundTrip(req)
		if err != nil {
			n.t.Error(err)
			return new(http.Response), ""
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return resp, string(text)
	}
}

func (n *tenants) rawKafka(user string) *rawKafka {
	return &rawKafka{t: n.t, dial: n.dialer(), seed: hostOf(1) + ":9092", login: "\x00" + user + "\x00" + user, conns: map[string]*kafkaConn{}}
}
