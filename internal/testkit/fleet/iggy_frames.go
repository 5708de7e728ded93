package server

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
	"github.com/whippetmq/whippet/wire"
)

// frameClient speaks to one node of a fleet as Iggy's clients do. It may have many requests in flight.
type frameClient struct {
	t                *testing.T
	nc               net.Conn
	id               wire.U128
	session, request uint64
	incarnation      uint64 // protocol 0.12: of the partitions in its requests
}

// frameReply is a reply, an eviction, or the end of the connection.
type frameReply struct {
	request         uint64
	status          wire.ErrorCode
	body            []byte
	evicted, closed bool
}

func (f *fleet) dialFrames(i int) *frameClient {
	f.t.Helper()
	nc, err := f.net.Dialer("127.0.1.2")(f.t.Context(), hostOf(i)+":8090")
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = nc.Close() })
	return &frameClient{t: f.t, nc: nc, id: wire.NewID()}
}

func rootLogin011() *wire.LoginRegister {
	version := wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "raw", SDKVersion: "1"}
	return &wire.LoginRegister{Version: version, Username: "iggy", Password: "iggy"}
}

func (f *fleet) loginFrames011(i int) *frameClient {
	f.t.Helper()
	c := f.dialFrames(i)
	c.write(wire.AppendCommand(nil, wire.RequestHeader{Client: c.id}, rootLogin011()))
	c.readLogin()
	return c
}

func (f *fleet) loginFrames012(i int) *frameClient { return f.loginFrames012As(i, "raw") }

func (f *fleet) loginFrames012As(i int, sdk string) *frameClient {
	f.t.Helper()
	c := f.dialFrames(i)
	const credentials = "\x04iggy\x04iggy\x00\x00\x00\x00"
	version := fmt.Sprintf("\x02\x30\x00\x00%c%s\x011", len(sdk), sdk) // 0.12.2, the SDK's name and version
	c.writeBody(wire.OpRegister, 0, slices.Concat([]byte(version), slices.Repeat([]byte{7}, 32), []byte(credentials)))
	c.readLogin()
	if t := f.running[i].Catalog().KafkaTopic("s.t"); t != nil {
		c.incarnation = t.Partitions[0].Created
	}
	return c
}

func (c *frameClient) readLogin() {
	c.t.Helper()
	var login wire.LoginReply
	reply := c.read()
	if payload, err := wire.SplitResult(reply.body); err != nil || login.Decode(payload) != nil {
		c.t.Fatalf("login: %+v", reply)
	}
	c.session = login.Session
}

func (c *frameClient) write(frame []byte) { _, _ = c.nc.Write(frame) } // read reports a closed connection

// writeBody sends a request of protocol 0.12.
func (c *frameClient) writeBody(op wire.Operation, code wire.Code, body []byte) {
	le, h := binary.LittleEndian, make([]byte, wire.HeaderSize)
	le.PutUint32(h[48:], uint32(len(h)+len(body)))
	h[60], h[176] = 5, byte(op)
	wire.PutU128(h[128:], c.id)
	if op == wire.OpRegister {
		wire.PutU128(h[144:], wire.NewID())
	} else {
		c.request++
		le.PutUint64(h[168:], c.request)
		le.PutUint64(h[184:], c.session)
		le.PutUint64(h[200:], c.incarnation)
	}
	if op == wire.OpNonReplicated {
		le.PutUint32(h[196:], uint32(code))
	}
	c.write(append(h, body...))
}

// start sends a request under a new number, and returns the frame.
func (c *frameClient) start(q wire.Request) []byte {
	c.request++
	frame := wire.AppendCommand(nil, wire.RequestHeader{Client: c.id, Session: c.session, Request: c.request}, q)
	binary.LittleEndian.PutUint64(frame[200:], c.incarnation)
	c.write(frame)
	return frame
}

func (c *frameClient) read() frameReply {
	c.t.Helper()
	_ = c.nc.SetReadDeadline(time.Now().Add(time.Minute))
	head := make([]byte, wire.HeaderSize)
	if _, err := io.ReadFull(c.nc, head); err == io.EOF {
		return frameReply{closed: true}
	} else if err != nil {
		c.t.Fatal(err)
	}
	if wire.KindOf(head) == wire.FrameEviction {
		return frameReply{evicted: true}
	}
	var h wire.ReplyHeader
	if err := h.Decode(head); err != nil {
		c.t.Fatal(err)
	}
	body := make([]byte, h.Size-wire.HeaderSize)
	if _, err := io.ReadFull(c.nc, body); err != nil {
		c.t.Fatal(err)
	}
	return frameReply{request: h.Request, status: h.Status, body: body}
}

// await returns the reply to the last request, and discards others.
func (c *frameClient) await() frameReply {
	c.t.Helper()
	for {
		if reply := c.read(); reply.request == c.request || reply.closed || reply.evicted {
			return reply
		}
	}
}

func (c *frameClient) do(q wire.Request) frameReply {
	c.t.Helper()
	c.start(q)
	return c.await()
}

// persist repeats a request after 57 and 58, as Iggy 0.9's clients do.
func (c *frameClient) persist(q wire.Request) (last frameReply, inDoubt bool) {
	c.t.Helper()
	for frame, end := c.start(q), time.Now().Add(30*time.Second); ; c.write(frame) {
		last = c.await()
		inDoubt = inDoubt || last.status == wire.ErrTransientNotCommitted
		if last.status != wire.ErrTransientNotCommitted && last.status != wire.ErrTransientNotAccepted || time.Now().After(end) {
			return last, inDoubt
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (r frameReply) String() string {
	return fmt.Sprintf("status %d (evicted %v, closed %v)", r.status, r.evicted, r.closed)
}

func (r frameReply) ok() bool { return r.status == 0 && !r.evicted && !r.closed }

func (c *frameClient) sendRequest(partition uint32) *wire.SendMessages {
	batch, err := wire.BuildBatch(nil, []wire.Message{{ID: wire.NewID(), Payload: []byte("m")}})
	if err != nil {
		c.t.Fatal(err)
	}
	return &wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(partition), Batch: batch}
}

func framePoll(partition uint32, autoCommit bool) *wire.PollMessages {
	return &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.Name("c")), Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: wire.SomePartition(partition),
		Strategy: wire.PollingStrategy{Kind: wire.StrategyNext}, Count: 10, AutoCommit: autoCommit,
	}
}

// startWithTopic starts three founders, creates the topic s/t, and returns its partitions by the node that leads them.
func (f *fleet) startWithTopic(cfg client.TopicConfig, changes ...func(*Config)) (led map[int][]uint32) {
	f.t.Helper()
	for i := 1; i <= 3; i++ {
		f.start(i, append([]func(*Config){founder(i, 3)}, changes...)...)
	}
	f.settle()
	f.with(1, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateStream(ctx, "s")
		if err == nil {
			_, err = c.CreateTopic(ctx, "s", "t", cfg)
		}
		return err
	})
	f.await("a primary on each node", func() bool {
		led = map[int][]uint32{}
		for _, p := range f.running[1].Catalog().KafkaTopic("s.t").Partitions {
			primary := int(f.running[1].Primary(p))
			led[primary] = append(led[primary], p.ID)
		}
		return len(led) == 3 && led[0] == nil
	})
	return led
}
