package server

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/wire"
)

func cancelFrame(request []byte) []byte {
	frame := slices.Clone(request[:wire.HeaderSize])
	binary.LittleEndian.PutUint32(frame[48:], wire.HeaderSize)
	binary.LittleEndian.PutUint32(frame[196:], 108)
	return frame
}

func TestWaitingReadsOverStreamTransports(t *testing.T) {
	t.Parallel()
	files := certificateIn(t, t.TempDir())
	trusting := &tls.Config{InsecureSkipVerify: true}
	for _, transport := range []string{"tcp", "tls", "websocket"} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			node := start(t, func(c *Config) {
				if allTransports(c); transport == "tls" {
					c.TCP.TLS = files
				}
			})
			connect := func() *raw {
				if transport != "websocket" {
					link := dial(t, node)
					if transport == "tls" {
						link.nc = tls.Client(link.nc, trusting)
					}
					return link
				}
				address, _ := net.ResolveTCPAddr("tcp", node.Bound().WebSocket)
				link := dialAt(t, address)
				var err error
				if link.nc, err = carrier.DialWebSocket(t.Context(), link.nc, address.String()); err != nil {
					t.Fatal(err)
				}
				return link
			}
			producer, link := connect(), connect()
			producer.login("iggy", "iggy")
			stream, topic := producer.topic(2)
			eventually(t, func() bool { return node.Broker.Readiness().Ready }) // a fetch does not wait for a partition that is still starting
			f := newFetcher(t, node)
			f.session = binary.LittleEndian.Uint64(f.tryLogin(link, rootCredentials).body[8:])

			silent, committing, served := f.pollFrame(false), f.pollFrame(true), f.pollFrame(false)
			foreign := cancelFrame(served)
			foreign[128]++
			for _, frame := range [][]byte{silent, committing, served} {
				link.write(frame)
			}
			awaitParked(t, node, 3)
			for _, frame := range [][]byte{foreign, cancelFrame(f.pollFrame(false)), cancelFrame(silent), cancelFrame(committing)} {
				link.write(frame)
			}
			if a := link.read(); a.h.Request != 2 || a.code() != wire.ErrTransientNotAccepted {
				t.Fatalf("request %d has status %d, want the canceled commit with 58", a.h.Request, a.code())
			}
			producer.send(stream, topic, wire.PartitionID(0), "a", "b")
			a := link.read()
			if want := packFields(uint32(0), uint64(1), uint32(2), f.incarnation, uint64(0)); a.h.Request != 3 ||
				!slices.Equal(a.body[:32], want) || payloadsOf(a.body[40:]) != "a,b" {
				t.Fatalf("request %d has status %d and body %x", a.h.Request, a.code(), a.body)
			}
			if got := sectionsOf(f.exchange(link, f.fetchFrame(1, 9, 1, 0))); got != "9!3007 1:→0 0:a,b→2" {
				t.Errorf("fetch: %s", got)
			}
			f.incarnation--
			if a, got := f.exchange(link, f.pollFrame(false)), sectionsOf(f.exchange(link, f.fetchFrame(1, 0))); a.code() != 87 || got != "0!87" {
				t.Errorf("stale incarnation: status %d, sections %s", a.code(), got)
			}
			f.incarnation++

			link.write(f.pollFrame(true))
			awaitParked(t, node, 1)
			stop(t, node)
			if a := link.read(); a.code() != 0 || len(a.body) != 40 {
				t.Errorf("at shutdown: status %d, body %x", a.code(), a.body)
			}
		})
	}
}

func TestWaitingReadsOverQUIC(t *testing.T) {
	t.Parallel()
	node := start(t, func(c *Config) { allTransports(c); c.QUIC.MaxStreams = 4 })
	producer := login(t, node)
	stream, topic := producer.topic(1)
	f, c := newFetcher(t, node), dialQUIC(t, node)
	begin := func(frame []byte) *quic.Stream {
		s, err := c.OpenStreamSync(c.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = s.Write(frame)
		_ = s.Close()
		return s
	}
	reply := func(s *quic.Stream) (a answer) {
		t.Helper()
		frame, err := io.ReadAll(s)
		if err != nil || len(frame) > 0 && a.h.Decode(frame[:wire.HeaderSize]) != nil {
			t.Fatalf("%x, %v", frame, err)
		}
		a.body = frame[min(len(frame), wire.HeaderSize):]
		return a
	}
	register := f.frame(wire.OpRegister, 0, slices.Concat(f.versionBlock(), f.secret[:], []byte(rootCredentials)))
	f.session = binary.LittleEndian.Uint64(reply(begin(register)).body[8:])

	silentFrame, committingFrame := f.pollFrame(false), f.fetchFrame(1, 0)
	silent, committing, stopped, served := begin(silentFrame), begin(committingFrame), begin(f.pollFrame(false)), begin(f.pollFrame(false))
	awaitParked(t, node, 4)
	if a := reply(begin(f.pollFrame(false))); a.code() != 90 {
		t.Errorf("a read that would use up the streams has status %d", a.code())
	}
	stopped.CancelRead(0)
	for _, s := range []*quic.Stream{begin(cancelFrame(silentFrame)), begin(cancelFrame(committingFrame)), silent} {
		if a := reply(s); a.h.Size != 0 {
			t.Errorf("stream %d has a reply with status %d", s.StreamID(), a.code())
		}
	}
	if a := reply(committing); a.code() != wire.ErrTransientNotAccepted {
		t.Errorf("the canceled commit has status %d", a.code())
	}
	awaitParked(t, node, 1)
	send := f.requestFrame(sendTo(t, stream, topic, 0, "a"))
	binary.LittleEndian.PutUint64(send[200:], f.incarnation)
	if a := reply(begin(send)); a.code() != 0 {
		t.Errorf("a send beside the waiting read has status %d", a.code())
	}
	if a := reply(served); a.code() != 0 || payloadsOf(a.body[40:]) != "a" {
		t.Errorf("status %d, body %x", a.code(), a.body)
	}
}

// A session with one link fetches through its node, whichever nodes are the primaries.
func TestFetchThroughAProxyAndAcrossFailover(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		n := startNodes(machines, nil)
		producer := n.login(0)
		stream, topic := n.topicOn(producer, 2)
		n.move(stream, topic, 0, 1)
		n.move(stream, topic, 1, 2)
		f := newFetcher(t, n.s[0])
		link := f.login(n.s[0], rootCredentials)
		send := func(partition uint32, text string) {
			eventually(t, func() bool {
				return producer.repeat(producer.frame(sendTo(t, stream, topic, partition, text))).code() == 0
			})
		}
		want := func(sections string) {
			t.Helper()
			if got := sectionsOf(link.read()); got != sections {
				t.Fatalf("got %s, want %s", got, sections)
			}
		}
		link.write(f.fetchFrame(2, 0, 1))
		awaitParked(t, n.s[0], 1)
		send(0, "a")
		send(1, "b")
		want("0:a→1 1:b→1")

		link.write(f.fetchFrame(1, 0))
		awaitParked(t, n.s[0], 1)
		n.crash(1)
		send(0, "c")
		want("0:c→2")

		n.move(stream, topic, 1, 2)
		f.bind(n.s[2])
		eventually(t, func() bool { // once the session has a link to the primary
			send(1, "d")
			return sectionsOf(f.exchange(link, f.fetchFrame(1, 1))) == "1!89"
		})
	})
}

func TestDeferredPollLimitsTakeEffect(t *testing.T) {
	t.Parallel()
	node := start(t, func(c *Config) {
		c.Sharding.CPUAllocation, c.Sharding.Shards, c.Sharding.DeferredPending, c.Sharding.DeferredPendingPerSession = "2", 2, 2, 3
		c.Sharding.DeferredReadBytes = 1 << 10
	})
	producer := login(t, node)
	stream, topic := producer.topic(1)
	var links []*raw
	for _, admitted := range []int{3, 1} { // up to the session's limit, then up to the node's
		f := newFetcher(t, node)
		link, before := f.login(node, rootCredentials), node.Broker.Metrics().Parked
		for range admitted {
			link.write(f.pollFrame(false))
		}
		awaitParked(t, node, before+admitted)
		if a := f.exchange(link, f.pollFrame(false)); a.code() != 90 {
			t.Errorf("status %d with %d waiting reads", a.code(), before+admitted)
		}
		links = append(links, link)
	}
	half := strings.Repeat("x", 512)
	producer.send(stream, topic, wire.PartitionID(0), half, half)
	if a := links[0].read(); payloadsOf(a.body[40:]) != half {
		t.Errorf("a reply of %d bytes", len(a.body))
	}
}
