package fleet

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// FrameClient speaks to one node of a fleet as Iggy's clients do. It may have many requests in flight.
type FrameClient struct {
	t                *testing.T
	Conn             net.Conn
	ID               wire.U128
	Session, request uint64
	Incarnation      uint64 // protocol 0.12: of the partitions in its requests
}

// FrameReply is a reply, an eviction, or the end of the connection.
type FrameReply struct {
	request         uint64
	Status          wire.ErrorCode
	Body            []byte
	Evicted, Closed bool
}

func (f *Fleet) DialFrames(i int) *FrameClient {
	f.T.Helper()
	nc, err := f.Net.Dialer("127.0.1.2")(f.T.Context(), HostOf(i)+":8090")
	if err != nil {
		f.T.Fatal(err)
	}
	f.T.Cleanup(func() { _ = nc.Close() })
	return &FrameClient{t: f.T, Conn: nc, ID: wire.NewID()}
}

func RootLogin011() *wire.LoginRegister {
	version := wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "raw", SDKVersion: "1"}
	return &wire.LoginRegister{Version: version, Username: "iggy", Password: "iggy"}
}

func (f *Fleet) LoginFrames011(i int) *FrameClient {
	f.T.Helper()
	c := f.DialFrames(i)
	c.Write(wire.AppendCommand(nil, wire.RequestHeader{Client: c.ID}, RootLogin011()))
	c.ReadLogin()
	return c
}

func (f *Fleet) LoginFrames012(i int) *FrameClient { return f.LoginFrames012As(i, "raw") }

func (f *Fleet) LoginFrames012As(i int, sdk string) *FrameClient {
	f.T.Helper()
	c := f.DialFrames(i)
	const credentials = "\x04iggy\x04iggy\x00\x00\x00\x00"
	c.WriteBody(wire.OpRegister, 0, slices.Concat(version012(sdk), bindSecret(), []byte(credentials)))
	c.ReadLogin()
	if t := f.Running[i].Catalog().KafkaTopic("s.t"); t != nil {
		c.Incarnation = t.Partitions[0].Created
	}
	return c
}

// BindFrames012 joins the session of another link on a new connection to a node.
func (f *Fleet) BindFrames012(i int, sdk string, other *FrameClient) *FrameClient {
	f.T.Helper()
	c := f.DialFrames(i)
	c.ID = other.ID
	identity := make([]byte, 32) // the client, the session, and a metadata position
	wire.PutU128(identity, c.ID)
	binary.LittleEndian.PutUint64(identity[16:], other.Session)
	c.WriteBody(wire.OpNonReplicated, 15, slices.Concat(version012(sdk), identity, bindSecret()))
	reply := c.Read()
	if reply.Status != 0 || reply.Closed || reply.Evicted {
		f.T.Fatalf("bind: %+v", reply)
	}
	c.Session = other.Session
	return c
}

// version012 encodes 0.12.2, and the SDK's name and version.
func version012(sdk string) []byte {
	return fmt.Appendf(nil, "\x02\x30\x00\x00%c%s\x011", len(sdk), sdk)
}

func bindSecret() []byte { return slices.Repeat([]byte{7}, 32) }

func (c *FrameClient) ReadLogin() {
	c.t.Helper()
	var login wire.LoginReply
	reply := c.Read()
	if payload, err := wire.SplitResult(reply.Body); err != nil || login.Decode(payload) != nil {
		c.t.Fatalf("login: %+v", reply)
	}
	c.Session = login.Session
}

func (c *FrameClient) Write(frame []byte) { _, _ = c.Conn.Write(frame) } // read reports a closed connection

// WriteBody sends a request of protocol 0.12.
func (c *FrameClient) WriteBody(op wire.Operation, code wire.Code, body []byte) {
	le, h := binary.LittleEndian, make([]byte, wire.HeaderSize)
	le.PutUint32(h[48:], uint32(len(h)+len(body)))
	h[60], h[176] = 5, byte(op)
	wire.PutU128(h[128:], c.ID)
	if op == wire.OpRegister {
		wire.PutU128(h[144:], wire.NewID())
	} else {
		c.request++
		le.PutUint64(h[168:], c.request)
		le.PutUint64(h[184:], c.Session)
		le.PutUint64(h[200:], c.Incarnation)
	}
	if op == wire.OpNonReplicated {
		le.PutUint32(h[196:], uint32(code))
	}
	c.Write(append(h, body...))
}

// Start sends a request under a new number, and returns the frame.
func (c *FrameClient) Start(q wire.Request) []byte {
	c.request++
	frame := wire.AppendCommand(nil, wire.RequestHeader{Client: c.ID, Session: c.Session, Request: c.request}, q)
	binary.LittleEndian.PutUint64(frame[200:], c.Incarnation)
	c.Write(frame)
	return frame
}

func (c *FrameClient) Read() FrameReply {
	c.t.Helper()
	_ = c.Conn.SetReadDeadline(time.Now().Add(time.Minute))
	head := make([]byte, wire.HeaderSize)
	if _, err := io.ReadFull(c.Conn, head); err == io.EOF {
		return FrameReply{Closed: true}
	} else if err != nil {
		c.t.Fatal(err)
	}
	if wire.KindOf(head) == wire.FrameEviction {
		return FrameReply{Evicted: true}
	}
	var h wire.ReplyHeader
	if err := h.Decode(head); err != nil {
		c.t.Fatal(err)
	}
	body := make([]byte, h.Size-wire.HeaderSize)
	if _, err := io.ReadFull(c.Conn, body); err != nil {
		c.t.Fatal(err)
	}
	return FrameReply{request: h.Request, Status: h.Status, Body: body}
}

// Await returns the reply to the last request, and discards others.
func (c *FrameClient) Await() FrameReply {
	c.t.Helper()
	for {
		if reply := c.Read(); reply.request == c.request || reply.Closed || reply.Evicted {
			return reply
		}
	}
}

func (c *FrameClient) Do(q wire.Request) FrameReply {
	c.t.Helper()
	c.Start(q)
	return c.Await()
}

// Persist repeats a request after 57 and 58, as Iggy 0.9's clients do.
func (c *FrameClient) Persist(q wire.Request) (last FrameReply, inDoubt bool) {
	c.t.Helper()
	for frame, end := c.Start(q), time.Now().Add(30*time.Second); ; c.Write(frame) {
		last = c.Await()
		inDoubt = inDoubt || last.Status == wire.ErrTransientNotCommitted
		if last.Status != wire.ErrTransientNotCommitted && last.Status != wire.ErrTransientNotAccepted || time.Now().After(end) {
			return last, inDoubt
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (r FrameReply) String() string {
	return fmt.Sprintf("status %d (evicted %v, closed %v)", r.Status, r.Evicted, r.Closed)
}

func (r FrameReply) Ok() bool { return r.Status == 0 && !r.Evicted && !r.Closed }

func (c *FrameClient) SendRequest(partition uint32) *wire.SendMessages {
	batch, err := wire.BuildBatch(nil, []wire.Message{{ID: wire.NewID(), Payload: []byte("m")}})
	if err != nil {
		c.t.Fatal(err)
	}
	return &wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(partition), Batch: batch}
}

func FramePoll(partition uint32, autoCommit bool) *wire.PollMessages {
	return &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.Name("c")), Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: wire.SomePartition(partition),
		Strategy: wire.PollingStrategy{Kind: wire.StrategyNext}, Count: 10, AutoCommit: autoCommit,
	}
}

// StartWithTopic starts three founders, creates the topic s/t, and returns its partitions by the node that leads them.
func (f *Fleet) StartWithTopic(cfg client.TopicConfig, changes ...func(*server.Config)) (led map[int][]uint32) {
	f.T.Helper()
	for i := 1; i <= 3; i++ {
		f.Start(i, append([]func(*server.Config){Founder(i, 3)}, changes...)...)
	}
	f.Settle()
	f.With(1, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateStream(ctx, "s")
		if err == nil {
			_, err = c.CreateTopic(ctx, "s", "t", cfg)
		}
		return err
	})
	f.Await("a primary on each node", func() bool {
		led = map[int][]uint32{}
		for _, p := range f.Running[1].Catalog().KafkaTopic("s.t").Partitions {
			primary := int(f.Running[1].Primary(p))
			led[primary] = append(led[primary], p.ID)
		}
		return len(led) == 3 && led[0] == nil
	})
	return led
}
