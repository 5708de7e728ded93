package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

const orderBatch = 10

// orders returns a batch of compressible messages, numbered from first.
func orders(first int) []client.Message {
	batch := make([]client.Message, orderBatch)
	for i := range batch {
		n := first + i
		batch[i] = client.Message{
			ID: wire.U128{Lo: uint64(n + 1)}, OriginTimestamp: uint64(1000 + n),
			Headers: wire.Headers{wire.Header("n", wire.Uint64Value(uint64(n)))},
			Payload: fmt.Appendf(nil, "order %d: %s", n, strings.Repeat("leave it at the door ", 100)),
		}
	}
	return batch
}

// sendMixed sends one batch of orders per codec to a partition.
func sendMixed(t *testing.T, address string, partition uint32, codecs ...client.Compression) {
	t.Helper()
	for i, codec := range codecs {
		c := connect(t, address, 2, client.WithCompression(codec))
		conf, err := c.Send(t.Context(), streamName, topicName, wire.PartitionID(partition), orders(i*orderBatch)...)
		if err != nil || conf.Offset != uint64(i*orderBatch) {
			t.Fatalf("%v: %+v, %v", codec, conf, err)
		}
	}
}

// isOrder reports whether m is the order whose number is its offset.
func isOrder(m client.Received) bool {
	want := orders(int(m.Offset))[0]
	headers, err := m.Headers()
	return err == nil && m.ID == want.ID && m.OriginTimestamp == want.OriginTimestamp && string(m.Payload) == string(want.Payload) &&
		reflect.DeepEqual(headers, want.Headers)
}

// meter is a Dialer that counts the bytes that a client receives.
type meter struct{ received atomic.Int64 }

func (m *meter) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	return &meteredConn{conn, m}, err
}

type meteredConn struct {
	net.Conn
	*meter
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received.Add(int64(n))
	return n, err
}

func TestPollsOfMixedBatches(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	sendMixed(t, s.Addr(), 0, client.Zstd, client.NoCompression, client.LZ4, client.Zstd)
	c := connect(t, s.Addr(), 2)
	for _, from := range []uint64{0, 3, 9, 10, 20, 25, 39} {
		for _, count := range []uint32{1, 5, 10, 27, 100} {
			p, err := c.Poll(t.Context(), client.PollRequest{Stream: streamName, Topic: topicName, Strategy: wire.FromOffset(from), Count: count})
			if err != nil {
				t.Fatalf("%d from %d: %v", count, from, err)
			}
			next := from
			for m := range p.Messages() {
				if m.Offset != next || !isOrder(m) {
					t.Fatalf("%d from %d: offset %d is %.20q", count, from, m.Offset, m.Payload)
				}
				next++
			}
			// A program may pass the reply on to code that knows only plain batches.
			err = new(wire.PolledMessages).Decode(p.Append(nil))
			for b := range p.Batches() {
				err = errors.Join(err, b.Verify())
			}
			if err != nil || next != min(from+uint64(count), 40) || uint64(p.Count) != next-from {
				t.Errorf("%d from %d: count %d, ends before %d, %v", count, from, p.Count, next, err)
			}
			p.Release()
		}
	}
}

func TestConsumersReceiveCompressedBatches(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	for partition := range uint32(2) {
		sendMixed(t, s.Addr(), partition, client.Zstd, client.LZ4)
	}
	for name, opts := range map[string][]client.ConsumerOption{
		"default": nil, "views": {client.WithViews()}, "group": {client.InGroup()}, "on-poll": {client.InGroup(), client.CommitOnPoll()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var traffic meter
			c := connect(t, s.Addr(), 2, client.WithDialer(&traffic))
			var next [2]uint64
			var payloadBytes int64
			for m, err := range c.Consumer(streamName, topicName, name, opts...).Messages(timeout(t, time.Minute)) {
				if err != nil || m.Offset != next[m.Partition] || !isOrder(m) {
					t.Fatalf("offset %d of partition %d is %.20q: %v", m.Offset, m.Partition, m.Payload, err)
				}
				payloadBytes += int64(len(m.Payload))
				if next[m.Partition]++; next == [2]uint64{20, 20} {
					break
				}
			}
			if received := traffic.received.Load(); next != [2]uint64{20, 20} || received > payloadBytes/2 {
				t.Errorf("read up to %v: %d bytes received for %d of payload", next, received, payloadBytes)
			}
		})
	}
}

// compressionResults counts the batches by the result of HookCompression.
type compressionResults map[string]*atomic.Int32

func (r compressionResults) OnCompression(result string, _, _ int) { r[result].Add(1) }

func TestCompressionOverEveryTransport(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) {
		c.QUIC.Enabled, c.WebSocket.Enabled = true, true
		c.QUIC.Address, c.WebSocket.Address = "127.0.0.1:0", "127.0.0.1:0"
	}))
	at := s.Bound()
	for name, test := range map[string]struct {
		scheme, address, result string
		key                     []byte
	}{
		"tcp": {"tcp", at.TCP, "compressed", nil}, "ws": {"ws", at.WebSocket, "compressed", nil}, "quic": {"quic", at.QUIC, "compressed", nil},
		"http": {"http", at.HTTP, "unsupported", nil}, "encrypted": {"tcp", at.TCP, "incompressible", make([]byte, 32)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := timeout(t, time.Minute)
			results := compressionResults{"compressed": {}, "incompressible": {}, "unsupported": {}}
			c, err := client.Connect(ctx, "iggy+"+test.scheme+"://iggy:iggy@"+test.address,
				client.WithCompression(client.Zstd), client.WithHooks(results), client.WithEncryption(test.key))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if _, err := c.EnsureTopic(ctx, name, "t", client.TopicConfig{Partitions: 1}); err != nil {
				t.Fatal(err)
			}
			producer := c.Producer(name, "t", client.WithBatchMessages(orderBatch), client.WithLinger(time.Hour))
			for _, m := range slices.Concat(orders(0), orders(10), orders(20)) {
				err = errors.Join(err, producer.Enqueue(ctx, m, nil))
			}
			if err = errors.Join(err, producer.Close(ctx)); err != nil || results[test.result].Load() != 3 {
				t.Fatalf("%d of 3 batches were %s: %v", results[test.result].Load(), test.result, err)
			}
			p, err := c.Poll(ctx, client.PollRequest{Stream: name, Topic: "t"})
			if err != nil || p.Count != 30 {
				t.Fatalf("%+v, %v", p, err)
			}
			for m := range p.Messages() {
				if name == "http" { // its API has no origin timestamp
					m.OriginTimestamp = 1000 + m.Offset
				}
				if !isOrder(m) {
					t.Errorf("offset %d is %.20q", m.Offset, m.Payload)
				}
			}
		})
	}
}

func TestSizeLimitAppliesBeforeCompression(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Bus.MaxMessage = 1 << 20 }))
	c := connect(t, s.Addr(), 1, client.WithCompression(client.Zstd))
	large := client.Message{Payload: make([]byte, 1<<20)}
	if _, err := c.Send(t.Context(), streamName, topicName, wire.PartitionID(0), large); !errors.Is(err, client.ErrMessageTooLarge) {
		t.Errorf("Client.Send: %v", err)
	}
	if _, err := c.Producer(streamName, topicName).Send(t.Context(), large); !errors.Is(err, client.ErrMessageTooLarge) {
		t.Errorf("Producer.Send: %v", err)
	}
}
