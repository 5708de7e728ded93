package whippettest_test

import (
	"context"
	"net"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// seekHook is a dialer whose connections call it before they send a seek.
type seekHook func()

type seekHookConn struct {
	net.Conn
	hook seekHook
}

func (h seekHook) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return seekHookConn{conn, h}, nil
}

func (c seekHookConn) Write(b []byte) (int, error) {
	var h wire.RequestHeader
	if h.Decode(b) == nil {
		if code, _ := h.Command(); code == wire.CodeSeekKafkaGroup {
			c.hook()
		}
	}
	return c.Conn.Write(b)
}

// The client resolves a target with one request, and commits it with another. Here the log start advances before each.
func TestSeekReportsTheCommittedOffset(t *testing.T) {
	ctx, srv := t.Context(), whippettest.Start(t)
	connect := func(options ...client.Option) *client.Client {
		c, err := client.Connect(ctx, srv.ConnectionString(), options...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	check := func(_ any, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	other := connect()
	check(other.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1}))
	operator := connect(client.WithDialer(seekHook(func() {
		check(other.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("m")}))
		check(other.DeleteRecords(ctx, "s.t", 0, wire.EndOffset))
	})))
	seek := wire.SeekKafkaGroup{Name: "g", To: wire.SeekStart, Topics: []wire.KafkaPartitions{{Topic: "s.t"}}}
	change, err := operator.SeekKafkaGroup(ctx, seek)
	if err != nil || change.Offsets[0].Offset != 2 || !change.Offsets[0].Clamped {
		t.Errorf("got %+v, %v; want the clamped offset 2", change, err)
	}
}
