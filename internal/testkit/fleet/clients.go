package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/wire"
)

// with runs a client that knows the address of one node.
func (f *fleet) with(i int, use func(context.Context, *client.Client) error) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.New(client.Options{
		Username: "iggy", Password: "iggy", Dialer: f.dialer(), Addresses: []string{hostOf(i) + ":8090"},
	})
	if err == nil {
		defer c.Close()
		if err = c.Connect(ctx); err == nil {
			err = use(ctx, c)
		}
	}
	if err != nil {
		f.t.Fatalf("client of n%d: %v", i, err)
	}
}

const joinPartitions = 4

func (f *fleet) createTopic(i int) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateStream(ctx, "s")
		if err == nil {
			_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: joinPartitions})
		}
		return err
	})
}

// send appends a message to each partition, through node i.
func (f *fleet) send(i int, text string) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(joinPartitions) {
			if _, err := c.Send(ctx, "s", "t", wire.PartitionID(p), client.Message{Payload: []byte(text)}); err != nil {
				return err
			}
		}
		return nil
	})
}

// expect reads each partition through node i.
func (f *fleet) expect(i int, want ...string) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(joinPartitions) {
			polled, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Partition: p, Strategy: wire.FromFirst(), Count: 100})
			if err != nil {
				return err
			}
			var got []string
			for m := range polled.Messages() {
				got = append(got, string(m.Payload))
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("partition %d has %q, want %q", p, got, want)
			}
		}
		return nil
	})
}

// callHTTP returns the status of a request to a node, and the token that a login has issued.
func (f *fleet) callHTTP(node int, method, path, token, body string) (status int, issued string) {
	f.t.Helper()
	web := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return f.dialer()(ctx, to) },
	}}
	q, _ := http.NewRequestWithContext(f.t.Context(), method, "http://"+hostOf(node)+":3000"+path, strings.NewReader(body))
	q.Header.Set("Authorization", "Bearer "+token)
	q.Header.Set("Content-Type", "application/json")
	r, err := web.Do(q)
	if err != nil {
		f.t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	var reply struct {
		Access struct{ Token string } `json:"access_token"`
	}
	_ = json.NewDecoder(r.Body).Decode(&reply)
	return r.StatusCode, reply.Access.Token
}

// connect returns a Go client of the root user that knows the address of one node. It is closed when the test ends.
func (f *fleet) connect(i int, opts ...client.Option) *client.Client {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), patience)
	defer cancel()
	c, err := client.Connect(ctx, "iggy://iggy:iggy@"+hostOf(i)+":8090", append([]client.Option{client.WithDialer(f.dialer())}, opts...)...)
	if err != nil {
		f.t.Fatalf("connect to n%d: %v", i, err)
	}
	f.t.Cleanup(func() { _ = c.Close() })
	return c
}

// signIn tries credentials on a node.
func signIn(t *testing.T, s *fleetNode, body wire.Request) (*raw, wire.ErrorCode) {
	t.Helper()
	r := dial(t, s)
	a := r.do(body)
	if code := a.code(); code != 0 {
		return nil, code
	}
	var lr wire.LoginReply
	payload, err := a.payload()
	if err == nil {
		err = lr.Decode(payload)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.session = lr.Session
	return r, 0
}

// loginApp opens a session of the user "app" as the Go client does. An Iggy client would be evicted after its first refusal.
func (f *fleet) loginApp(i int) *frameClient {
	c, q := f.dialFrames(i), rootLogin011()
	q.Username, q.Password = "app", "password"
	c.write(wire.AppendCommand(nil, wire.RequestHeader{Client: c.id}, q))
	c.readLogin()
	c.do(&wire.Capabilities{})
	return c
}

// messageCounts asks each node for the messages in the topic.
func (f *fleet) messageCounts() map[int]uint64 {
	counts := map[int]uint64{}
	for i := range f.running {
		f.with(i, func(ctx context.Context, c *client.Client) error {
			topic, err := c.Topic(ctx, "s", "t")
			if err == nil {
				counts[i] = topic.MessagesCount
			}
			return err
		})
	}
	return counts
}

func rootAccess(t *testing.T, s *fleetNode) *broker.Access {
	t.Helper()
	conn := s.Broker.ConnectKafka(netip.AddrPort{})
	t.Cleanup(conn.Close)
	if err := conn.LoginAnonymous("iggy"); err != nil {
		t.Fatal(err)
	}
	access, err := conn.Access()
	if err != nil {
		t.Fatal(err)
	}
	return access
}

func parseChanges(configs string) (changes []wire.ConfigChange) {
	for field := range strings.FieldsSeq(configs) {
		name, value, _ := strings.Cut(field, "=")
		changes = append(changes, wire.ConfigChange{Name: name, Value: value})
	}
	return changes
}

func ledgerVault() *backup.Vault {
	return &backup.Vault{Store: backup.Directory(vfs.NewMem(1), "/backups")}
}

func errorOnly[T any](_ T, err error) error { return err }

func errorOf[T any](_ T, err error) error { return err }
