package protocol

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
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
			node := fleet.Start(t, func(c *server.Config) {
				if fleet.AllTransports(c); transport == "tls" {
					c.TCP.TLS = files
				}
			})
			connect := func() *fleet.Raw {
				if transport != "websocket" {
					link := fleet.Dial(t, node)
					if transport == "tls" {
						link.Conn = tls.Client(link.Conn, trusting)
					}
					return link
				}
				address, _ := net.ResolveTCPAddr("tcp", node.Bound().WebSocket)
				link := fleet.DialAt(t, address)
				var err error
				if link.Conn, err = carrier.DialWebSocket(t.Context(), link.Conn, address.String()); err != nil {
					t.Fatal(err)
				}
				return link
			}
			producer, link := connect(), connect()
			producer.Login("iggy", "iggy")
			stream, topic := producer.NewTopic(2)
			fleet.Eventually(t, func() bool { return node.Broker.Readiness().Ready }) // a fetch does not wait for a partition that is still starting
			f := fleet.NewFetcher(t, node)
			f.Session = binary.LittleEndian.Uint64(f.TryLogin(link, fleet.RootCredentials).Body[8:])

			silent, committing, served := f.PollFrame(false), f.PollFrame(true), f.PollFrame(false)
			foreign := cancelFrame(served)
			foreign[128]++
			for _, frame := range [][]byte{silent, committing, served} {
				link.Write(frame)
			}
			fleet.AwaitParked(t, node, 3)
			for _, frame := range [][]byte{foreign, cancelFrame(f.PollFrame(false)), cancelFrame(silent), cancelFrame(committing)} {
				link.Write(frame)
			}
			if a := link.Read(); a.Header.Request != 2 || a.Code() != wire.ErrTransientNotAccepted {
				t.Fatalf("request %d has status %d, want the canceled commit with 58", a.Header.Request, a.Code())
			}
			producer.Send(stream, topic, wire.PartitionID(0), "a", "b")
			a := link.Read()
			if want := fleet.PackFields(uint32(0), uint64(1), uint32(2), f.Incarnation, uint64(0)); a.Header.Request != 3 ||
				!slices.Equal(a.Body[:32], want) || fleet.PayloadsOf(a.Body[40:]) != "a,b" {
				t.Fatalf("request %d has status %d and body %x", a.Header.Request, a.Code(), a.Body)
			}
			if got := fleet.SectionsOf(f.Exchange(link, f.FetchFrame(1, 9, 1, 0))); got != "9!3007 1:→0 0:a,b→2" {
				t.Errorf("fetch: %s", got)
			}
			f.Incarnation--
			if a, got := f.Exchange(link, f.PollFrame(false)), fleet.SectionsOf(f.Exchange(link, f.FetchFrame(1, 0))); a.Code() != 87 ||
				got != "0!87" {
				t.Errorf("stale incarnation: status %d, sections %s", a.Code(), got)
			}
			f.Incarnation++

			link.Write(f.PollFrame(true))
			fleet.AwaitParked(t, node, 1)
			fleet.Stop(t, node)
			if a := link.Read(); a.Code() != 0 || len(a.Body) != 40 {
				t.Errorf("at shutdown: status %d, body %x", a.Code(), a.Body)
			}
		})
	}
}

func TestWaitingReadsOverQUIC(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, func(c *server.Config) { fleet.AllTransports(c); c.QUIC.MaxStreams = 4 })
	producer := fleet.Login(t, node)
	stream, topic := producer.NewTopic(1)
	f, c := fleet.NewFetcher(t, node), dialQUIC(t, node)
	begin := func(frame []byte) *quic.Stream {
		s, err := c.OpenStreamSync(c.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = s.Write(frame)
		_ = s.Close()
		return s
	}
	reply := func(s *quic.Stream) (a fleet.Answer) {
		t.Helper()
		frame, err := io.ReadAll(s)
		if err != nil || len(frame) > 0 && a.Header.Decode(frame[:wire.HeaderSize]) != nil {
			t.Fatalf("%x, %v", frame, err)
		}
		a.Body = frame[min(len(frame), wire.HeaderSize):]
		return a
	}
	register := f.Frame(wire.OpRegister, 0, slices.Concat(f.VersionBlock(), f.Secret[:], []byte(fleet.RootCredentials)))
	f.Session = binary.LittleEndian.Uint64(reply(begin(register)).Body[8:])

	silentFrame, committingFrame := f.PollFrame(false), f.FetchFrame(1, 0)
	silent, committing, stopped, served := begin(silentFrame), begin(committingFrame), begin(f.PollFrame(false)), begin(f.PollFrame(false))
	fleet.AwaitParked(t, node, 4)
	if a := reply(begin(f.PollFrame(false))); a.Code() != 90 {
		t.Errorf("a read that would use up the streams has status %d", a.Code())
	}
	stopped.CancelRead(0)
	for _, s := range []*quic.Stream{begin(cancelFrame(silentFrame)), begin(cancelFrame(committingFrame)), silent} {
		if a := reply(s); a.Header.Size != 0 {
			t.Errorf("stream %d has a reply with status %d", s.StreamID(), a.Code())
		}
	}
	if a := reply(committing); a.Code() != wire.ErrTransientNotAccepted {
		t.Errorf("the canceled commit has status %d", a.Code())
	}
	fleet.AwaitParked(t, node, 1)
	send := f.RequestFrame(fleet.SendTo(t, stream, topic, 0, "a"))
	binary.LittleEndian.PutUint64(send[200:], f.Incarnation)
	if a := reply(begin(send)); a.Code() != 0 {
		t.Errorf("a send beside the waiting read has status %d", a.Code())
	}
	if a := reply(served); a.Code() != 0 || fleet.PayloadsOf(a.Body[40:]) != "a" {
		t.Errorf("status %d, body %x", a.Code(), a.Body)
	}
}

// A session with one link fetches through its node, whichever nodes are the primaries.
func TestFetchThroughAProxyAndAcrossFailover(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		n := fleet.StartNodes(machines, nil)
		producer := n.Login(0)
		stream, topic := n.TopicOn(producer, 2)
		n.Move(stream, topic, 0, 1)
		n.Move(stream, topic, 1, 2)
		f := fleet.NewFetcher(t, n.S[0])
		link := f.Login(n.S[0], fleet.RootCredentials)
		send := func(partition uint32, text string) {
			fleet.Eventually(t, func() bool {
				return producer.Repeat(producer.Frame(fleet.SendTo(t, stream, topic, partition, text))).Code() == 0
			})
		}
		want := func(sections string) {
			t.Helper()
			if got := fleet.SectionsOf(link.Read()); got != sections {
				t.Fatalf("got %s, want %s", got, sections)
			}
		}
		link.Write(f.FetchFrame(2, 0, 1))
		fleet.AwaitParked(t, n.S[0], 1)
		send(0, "a")
		send(1, "b")
		want("0:a→1 1:b→1")

		link.Write(f.FetchFrame(1, 0))
		fleet.AwaitParked(t, n.S[0], 1)
		n.Crash(1)
		send(0, "c")
		want("0:c→2")

		n.Move(stream, topic, 1, 2)
		f.Bind(n.S[2])
		fleet.Eventually(t, func() bool { // once the session has a link to the primary
			send(1, "d")
			return fleet.SectionsOf(f.Exchange(link, f.FetchFrame(1, 1))) == "1!89"
		})
	})
}

// A follower without readers learns of commits with the next heartbeat, unless a request makes it ask.
func TestFollowerShowsAnAcknowledgedSend(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		n := fleet.StartNodes(machines, nil)
		producer := n.Login(0)
		stream, topic := n.TopicOn(producer, 1)
		n.Move(stream, topic, 0, 1)
		for sent := uint64(1); sent <= 10; sent++ {
			time.Sleep(37 * time.Millisecond) // virtual; the sends fall between the ticks
			producer.Send(stream, topic, wire.PartitionID(0), "a")
			var details wire.TopicDetails
			err := details.Decode(producer.Repeat(producer.Frame(&wire.GetTopic{Stream: stream, Topic: topic})).Body)
			if err != nil || details.MessagesCount != sent {
				t.Fatalf("the topic has %d messages after %d sends: %v", details.MessagesCount, sent, err)
			}
		}

		f := fleet.NewFetcher(t, n.S[0])
		link := f.Login(n.S[0], fleet.RootCredentials)
		producer.Send(stream, topic, wire.PartitionID(0), "b")
		const waitMicros, byOffset = uint64(5000), uint8(wire.StrategyOffset)
		body := fleet.PackFields(fleet.FetchAddress, waitMicros, uint64(70e6), uint32(1), uint32(10), uint32(1<<20), false,
			uint32(1), uint32(0), byOffset, uint64(10), uint32(1<<20), f.Incarnation, uint64(0))
		if got := fleet.SectionsOf(f.Exchange(link, f.Frame(wire.OpNonReplicated, 109, body))); got != "0:b→11" {
			t.Errorf("a short fetch got %s", got)
		}
	})
}

func TestDeferredPollLimitsTakeEffect(t *testing.T) {
	t.Parallel()
	node := fleet.Start(t, func(c *server.Config) {
		c.Sharding.CPUAllocation, c.Sharding.Shards, c.Sharding.DeferredPending, c.Sharding.DeferredPendingPerSession = "2", 2, 2, 3
		c.Sharding.DeferredReadBytes = 1 << 10
	})
	producer := fleet.Login(t, node)
	stream, topic := producer.NewTopic(1)
	var links []*fleet.Raw
	for _, admitted := range []int{3, 1} { // up to the session's limit, then up to the node's
		f := fleet.NewFetcher(t, node)
		link, before := f.Login(node, fleet.RootCredentials), node.Broker.Metrics().Parked
		for range admitted {
			link.Write(f.PollFrame(false))
		}
		fleet.AwaitParked(t, node, before+admitted)
		if a := f.Exchange(link, f.PollFrame(false)); a.Code() != 90 {
			t.Errorf("status %d with %d waiting reads", a.Code(), before+admitted)
		}
		links = append(links, link)
	}
	half := strings.Repeat("x", 512)
	producer.Send(stream, topic, wire.PartitionID(0), half, half)
	if a := links[0].Read(); fleet.PayloadsOf(a.Body[40:]) != half {
		t.Errorf("a reply of %d bytes", len(a.Body))
	}
}
