package protocol

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// Whatever the client does over HTTP leaves the same behind, and reads the same, as over TCP.
func TestClientOverHTTP(t *testing.T) {
	t.Parallel()
	files := certificateIn(t, t.TempDir())
	s := fleet.Start(t, func(c *server.Config) { c.HTTP.Enabled, c.HTTP.Address, c.HTTP.TLS = true, "127.0.0.1:0", files })
	ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
	defer cancel()
	connect := func(url string, opts ...client.Option) *client.Client {
		t.Helper()
		c, err := client.Connect(ctx, url, opts...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	web := "iggy+https://iggy:iggy@" + s.HTTPAddr().String() + "?tls_ca_file=" + files.CertFile
	tcp, over := connect("iggy://iggy:iggy@"+s.Bound().TCP), connect(web)

	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := over.CreateStream(ctx, "a/b c")
	must(err)
	must(over.UpdateStream(ctx, "a/b c", "s"))
	options := wire.Options{}.Set(wire.OptMessageExpiry, wire.Uint64Value(3_600_000_000)).Set(wire.OptMaxTopicSize, wire.StringValue("3 GB")).
		Set(wire.OptSegmentSize, wire.StringValue("16 MiB"))
	_, err = over.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: 2, Options: options})
	must(err)
	must(over.UpdateTopic(ctx, "s", "t", "u", wire.Options{}.Set(wire.OptCompression, wire.StringValue("gzip"))))
	must(over.CreatePartitions(ctx, "s", "u", 2))
	must(over.DeletePartitions(ctx, "s", "u", 1))
	_, err = over.CreateConsumerGroup(ctx, "s", "u", "g")
	must(err)
	rights := &wire.Permissions{
		Global:  wire.GlobalPermissions{ReadServers: true},
		Streams: []wire.StreamPermissions{{StreamID: 0, ReadStream: true, Topics: []wire.TopicPermissions{{TopicID: 0, SendMessages: true}}}},
	}
	_, err = over.CreateUser(ctx, wire.CreateUser{Username: "bob", Password: "secret", Status: wire.UserActive, Permissions: rights})
	must(err)
	must(over.ChangePassword(ctx, "bob", "secret", "secret2"))
	token, err := over.CreateToken(ctx, "web", 0)
	must(err)

	// One message with all it may have, then a batch.
	headers := wire.Headers{wire.Header("k", wire.Int32Value(-5)), wire.Header("l", wire.RawValue([]byte{0, 255}))}
	id := wire.U128{Hi: 1 << 63, Lo: 5}
	sent, err := over.Send(ctx, "s", "u", wire.PartitionID(1), client.Message{ID: id, Payload: []byte{0, 1, 255}, Headers: headers})
	must(err)
	if sent.Partition != 1 || sent.Offset != 0 || !sent.Known {
		t.Errorf("sent %+v", sent)
	}
	p := over.Producer("s", "u", client.WithPartitioner(client.FixedPartition(1)))
	for i := range 500 {
		must(p.Enqueue(ctx, client.Message{Payload: bytes.Repeat([]byte{byte(i)}, 1+i)}, nil))
	}
	must(p.Close(ctx))
	must(over.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name("c")), "s", "u", 1, 7))

	same := func(name string, read func(*client.Client) (any, error)) {
		t.Helper()
		want, err := read(tcp)
		got, err2 := read(over)
		if err != nil || err2 != nil {
			t.Errorf("%s: %v, %v", name, err, err2)
		}
		// Over HTTP the values of options are texts, and every message comes in a batch of its own.
		kinds := cmp.Transformer("text", func(v wire.Value) string { return v.String() })
		whole := cmp.FilterValues(func(a, _ []byte) bool { return len(a) > 0 }, cmp.Comparer(bytes.Equal)) // much faster than byte by byte
		if d := cmp.Diff(want, got, kinds, whole, cmpopts.EquateEmpty(),
			cmpopts.SortSlices(func(a, b wire.Option) bool { return a.Key < b.Key })); d != "" {
			t.Errorf("%s over HTTP (+) and TCP (-):\n%s", name, d)
		}
	}
	same("stream", func(c *client.Client) (any, error) { return c.Stream(ctx, "s") })
	same("streams", func(c *client.Client) (any, error) { return c.Streams(ctx) })
	same("topic", func(c *client.Client) (any, error) { return c.Topic(ctx, "s", "u") })
	same("topics", func(c *client.Client) (any, error) { return c.Topics(ctx, "s") })
	same("group", func(c *client.Client) (any, error) { return c.ConsumerGroup(ctx, "s", "u", "g") })
	same("groups", func(c *client.Client) (any, error) { return c.ConsumerGroups(ctx, "s", "u") })
	same("offset", func(c *client.Client) (any, error) {
		return c.ConsumerOffset(ctx, wire.SingleConsumer(wire.Name("c")), "s", "u", 1)
	})
	same("user", func(c *client.Client) (any, error) { return c.User(ctx, "bob") })
	same("users", func(c *client.Client) (any, error) { return c.Users(ctx) })
	same("tokens", func(c *client.Client) (any, error) { return c.Tokens(ctx) })
	same("clients", func(c *client.Client) (any, error) {
		list, err := c.Clients(ctx)
		return len(list) >= 2, err
	})
	same("roster", func(c *client.Client) (any, error) { return c.ClusterMetadata(ctx) })
	same("options", func(c *client.Client) (any, error) { return c.DescribeOptions(ctx, wire.ScopeTopic) })
	same("messages", func(c *client.Client) (any, error) {
		polled, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "u", Partition: 1, Strategy: wire.FromFirst(), Count: 501})
		if err != nil {
			return nil, err
		}
		var list []wire.MessageView
		for m := range polled.PolledMessages.Messages() {
			list = append(list, m)
		}
		if len(list) != 501 || list[0].ID != id {
			return nil, fmt.Errorf("%d messages", len(list))
		}
		return list, nil
	})
	if stats, err := over.Stats(ctx); err != nil || stats.MessagesCount != 501 || stats.TotalMemory == 0 {
		t.Errorf("statistics: %+v, %v", stats, err)
	}
	if zip, err := over.Snapshot(ctx, wire.SnapshotDeflated, wire.SnapshotServerConfig); err != nil || !bytes.HasPrefix(zip, []byte("PK")) {
		t.Errorf("snapshot: %d bytes, %v", len(zip), err)
	}

	// What is wrong has the same code, and what HTTP does not have says so.
	for name, tt := range map[string]struct {
		do   func() error
		want error
	}{
		"missing":       {func() error { _, err := over.Stream(ctx, "none"); return err }, client.ErrNotFound},
		"missing topic": {func() error { return over.DeleteTopic(ctx, "s", "none") }, wire.ErrTopicIdNotFound},
		"taken":         {func() error { _, err := over.CreateStream(ctx, "s"); return err }, client.ErrAlreadyExists},
		"me":            {func() error { _, err := over.Me(ctx); return err }, wire.ErrFeatureUnavailable},
		"join":          {func() error { return over.JoinConsumerGroup(ctx, "s", "u", "g") }, wire.ErrFeatureUnavailable},
		"too large": {func() error {
			_, err := over.Send(ctx, "s", "u", wire.PartitionID(0), client.Message{Payload: make([]byte, 3<<20)})
			return err
		}, wire.ErrTooBigMessagePayload},
		"password": {func() error {
			_, err := client.Connect(ctx, web, client.WithCredentials("iggy", "wrong"))
			return err
		}, wire.ErrInvalidCredentials},
	} {
		if err := tt.do(); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", name, err, tt.want)
		}
	}
	byToken := connect(web, client.WithToken(token))
	must(byToken.DeleteToken(ctx, "web"))
	must(byToken.Logout(ctx))

	i := 0
	for m, err := range over.Consumer("s", "u", "reader", client.WithPartitions(1)).Messages(ctx) {
		must(err)
		if m.Offset != uint64(i) {
			t.Fatalf("offset %d, want %d", m.Offset, i)
		}
		if i++; i == 501 {
			break
		}
	}
}

// With a key the server has neither payloads nor headers, over any transport; who has another key hears of it.
func TestEncryptingClient(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) { c.HTTP.Enabled, c.HTTP.Address = true, "127.0.0.1:0" })
	ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
	defer cancel()
	urls := []string{"iggy://iggy:iggy@" + s.Bound().TCP, "iggy+http://iggy:iggy@" + s.HTTPAddr().String()}
	connect := func(url string, key []byte) *client.Client {
		t.Helper()
		c, err := client.Connect(ctx, url, client.WithEncryption(key))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	key, other := bytes.Repeat([]byte{7}, 32), bytes.Repeat([]byte{8}, 32)
	headers := wire.Headers{wire.Header("who", wire.StringValue("hidden"))}
	for i, url := range urls {
		c := connect(url, key)
		topic := fmt.Sprint("t", i)
		if _, err := c.EnsureTopic(ctx, "s", topic, client.TopicConfig{Partitions: 1}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Send(ctx, "s", topic, wire.PartitionID(0), client.Message{Payload: []byte("hidden"), Headers: headers}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Producer("s", topic).Send(ctx, client.Message{Payload: []byte("hidden too")}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Producer("s", topic).Send(ctx, client.Message{Payload: []byte{}}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Producer("s", topic).Send(ctx, client.Message{}); !errors.Is(err, wire.ErrInvalidMessagePayloadLength) {
			t.Errorf("a message without a payload: %v", err)
		}
		for _, url := range urls {
			for _, tt := range []struct {
				key  []byte
				want string
				err  error
			}{{key, "hidden[{who hidden}] hidden too[] [] ", nil}, {other, "", wire.ErrCannotDecryptData}, {nil, "", nil}} {
				got := ""
				request := client.PollRequest{Stream: "s", Topic: topic, Strategy: wire.FromFirst()}
				polled, err := connect(url, tt.key).Poll(ctx, request)
				if !errors.Is(err, tt.err) || tt.err == nil && err != nil {
					t.Fatalf("%s: %v", url, err)
				}
				if err != nil {
					continue
				}
				for m := range polled.Messages() {
					h, _ := m.Headers()
					list := []any{}
					for _, e := range h {
						list = append(list, fmt.Sprintf("{%s %s}", e.Key, e.Value))
					}
					got += fmt.Sprint(string(m.Payload), list, " ")
				}
				if tt.key == nil && bytes.Contains([]byte(got), []byte("hidden")) || tt.key != nil && got != tt.want {
					t.Errorf("%s, key %v: %q", url, tt.key, got)
				}
			}
		}
		for _, err := range connect(url, other).Consumer("s", topic, "x").Messages(ctx) {
			if !errors.Is(err, wire.ErrCannotDecryptData) {
				t.Errorf("the consumer got %v", err)
			}
		}
	}
	if _, err := client.New(client.Options{EncryptionKey: key[:31]}); !errors.Is(err, wire.ErrInvalidEncryptionKey) {
		t.Errorf("a short key: %v", err)
	}
}
