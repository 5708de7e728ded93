package fleet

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

// With runs a client that knows the address of one node.
func (f *Fleet) With(i int, use func(context.Context, *client.Client) error) {
	f.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.New(client.Options{
		Username: "iggy", Password: "iggy", Dialer: f.Dialer(), Addresses: []string{HostOf(i) + ":8090"},
	})
	if err == nil {
		defer c.Close()
		err = c.Connect(ctx)
		if err == nil {
			err = use(ctx, c)
		}
	}
	if err != nil {
		f.T.Fatalf("client of n%d: %v", i, err)
	}
}

// JoinPartitions is the number of partitions of the topic that Fleet.CreateTopic creates.
const JoinPartitions = 4

// CreateTopic creates the topic "t" in the stream "s", through node i. Its Kafka name is "s.t".
func (f *Fleet) CreateTopic(i int) {
	f.T.Helper()
	f.With(i, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateStream(ctx, "s")
		if err == nil {
			_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: JoinPartitions})
		}
		return err
	})
}

// Send appends a message to each partition, through node i.
func (f *Fleet) Send(i int, text string) {
	f.T.Helper()
	f.With(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(JoinPartitions) {
			if _, err := c.Send(ctx, "s", "t", wire.PartitionID(p), client.Message{Payload: []byte(text)}); err != nil {
				return err
			}
		}
		return nil
	})
}

// Expect reads each partition through node i.
func (f *Fleet) Expect(i int, want ...string) {
	f.T.Helper()
	f.With(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(JoinPartitions) {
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

// CallHTTP returns the status of a request to a node, and the token that a login has issued.
func (f *Fleet) CallHTTP(node int, method, path, token, body string) (status int, issued string) {
	f.T.Helper()
	web := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return f.Dialer()(ctx, to) },
	}}
	q, _ := http.NewRequestWithContext(f.T.Context(), method, "http://"+HostOf(node)+":3000"+path, strings.NewReader(body))
	q.Header.Set("Authorization", "Bearer "+token)
	q.Header.Set("Content-Type", "application/json")
	r, err := web.Do(q)
	if err != nil {
		f.T.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	var reply struct {
		Access struct{ Token string } `json:"access_token"`
	}
	_ = json.NewDecoder(r.Body).Decode(&reply)
	return r.StatusCode, reply.Access.Token
}

// Connect returns a Go client of the root user that knows the address of one node. It is closed when the test ends.
func (f *Fleet) Connect(i int, opts ...client.Option) *client.Client {
	f.T.Helper()
	ctx, cancel := context.WithTimeout(f.T.Context(), Patience)
	defer cancel()
	c, err := client.Connect(ctx, "iggy://iggy:iggy@"+HostOf(i)+":8090", append([]client.Option{client.WithDialer(f.Dialer())}, opts...)...)
	if err != nil {
		f.T.Fatalf("connect to n%d: %v", i, err)
	}
	f.T.Cleanup(func() { _ = c.Close() })
	return c
}

// SignIn tries credentials on a node.
func SignIn(t *testing.T, s *Node, body wire.Request) (*Raw, wire.ErrorCode) {
	t.Helper()
	r := Dial(t, s)
	a := r.Do(body)
	if code := a.Code(); code != 0 {
		return nil, code
	}
	var lr wire.LoginReply
	payload, err := a.Payload()
	if err == nil {
		err = lr.Decode(payload)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.Session = lr.Session
	return r, 0
}

// loginApp opens a session of the user "app" as the Go client does. An Iggy client would be evicted after its first refusal.
func (f *Fleet) loginApp(i int) *FrameClient {
	c, q := f.DialFrames(i), RootLogin011()
	q.Username, q.Password = "app", "password"
	c.Write(wire.AppendCommand(nil, wire.RequestHeader{Client: c.ID}, q))
	c.ReadLogin()
	c.Do(&wire.Capabilities{})
	return c
}

// MessageCounts asks each node for the messages in the topic.
func (f *Fleet) MessageCounts() map[int]uint64 {
	counts := map[int]uint64{}
	for i := range f.Running {
		f.With(i, func(ctx context.Context, c *client.Client) error {
			topic, err := c.Topic(ctx, "s", "t")
			if err == nil {
				counts[i] = topic.MessagesCount
			}
			return err
		})
	}
	return counts
}

// RootAccess lets a test call the operations of a node as the root user.
func RootAccess(t *testing.T, s *Node) *broker.Access {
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

// ParseChanges reads topic configs in the form "name=value name=value".
func ParseChanges(configs string) (changes []wire.ConfigChange) {
	for field := range strings.FieldsSeq(configs) {
		name, value, _ := strings.Cut(field, "=")
		changes = append(changes, wire.ConfigChange{Name: name, Value: value})
	}
	return changes
}

// LedgerVault returns an empty backup location in memory.
func LedgerVault() *backup.Vault {
	return &backup.Vault{Store: backup.Directory(vfs.NewMem(1), "/backups")}
}

// ErrorOf drops the first of two results.
func ErrorOf[T any](_ T, err error) error { return err }
