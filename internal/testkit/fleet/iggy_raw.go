package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Raw is a client that writes frames as it likes.
type Raw struct {
	T       testing.TB
	Addr    net.Addr
	Conn    net.Conn
	Client  wire.U128
	Session uint64
	Request uint64 // the last one used
	// Reuses has all partition operations go under the number of the next metadata operation, as some clients do.
	Reuses bool
}

func Dial(t testing.TB, s *Node) *Raw {
	t.Helper()
	return DialAt(t, s.Addr())
}

func DialAt(t testing.TB, addr net.Addr) *Raw {
	t.Helper()
	nc, err := DialAddr(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return &Raw{T: t, Addr: addr, Conn: nc, Client: wire.NewID()}
}

// Login logs in as root.
func Login(t testing.TB, s *Node) *Raw {
	t.Helper()
	r := Dial(t, s)
	r.Login("iggy", "iggy")
	return r
}

func loginAs(t testing.TB, addr net.Addr, client wire.U128) *Raw {
	t.Helper()
	r := DialAt(t, addr)
	r.Client = client
	r.Login("iggy", "iggy")
	return r
}

func LoginBody(user, password string) *wire.LoginRegister {
	return &wire.LoginRegister{Version: wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "raw", SDKVersion: "1"}, Username: user,
		Password: password}
}

func (r *Raw) Login(user, password string) {
	r.T.Helper()
	rep := r.Do(LoginBody(user, password))
	payload, err := rep.Payload()
	if err != nil {
		r.T.Fatalf("login: %v", err)
	}
	var lr wire.LoginReply
	if err := lr.Decode(payload); err != nil || lr.Session == 0 {
		r.T.Fatalf("login reply: %+v %v", lr, err)
	}
	r.Session = lr.Session
	r.Request = 0
}

// Reconnect loses the connection and goes on over a new one, to the same node, as the same client.
func (r *Raw) Reconnect() {
	r.T.Helper()
	_ = r.Conn.Close()
	n := loginAs(r.T, r.Addr, r.Client)
	r.Conn, r.Session = n.Conn, n.Session
}

// Answer is a frame from the server.
type Answer struct {
	Head           []byte
	Header         wire.ReplyHeader
	Body           []byte
	Eviction       wire.EvictionReason
	EvictionHeader wire.EvictionHeader
}

// Code is the error of an answer wherever it is, 0 = none.
func (a Answer) Code() wire.ErrorCode {
	if a.Eviction != 0 {
		return wire.StatusOf(a.Eviction.Err(wire.CurrentVersion, 0, 0))
	}
	if a.Header.Status != 0 {
		return a.Header.Status
	}
	if a.Header.Operation.Framed() && len(a.Body) > 0 {
		if _, err := wire.SplitResult(a.Body); err != nil {
			return wire.StatusOf(err)
		}
	}
	return 0
}

// Payload is the body without the result section.
func (a Answer) Payload() ([]byte, error) {
	if c := a.Code(); c != 0 {
		return nil, c
	}
	if a.Eviction != 0 {
		return nil, errors.New(a.Eviction.String())
	}
	if a.Header.Operation.Framed() && len(a.Body) > 0 {
		return wire.SplitResult(a.Body)
	}
	return a.Body, nil
}

// Header of the next request for a command.
func (r *Raw) Header(c wire.Code) wire.RequestHeader {
	h := wire.RequestHeader{Client: r.Client, Session: r.Session}
	op := wire.OperationFor(c)
	switch {
	case op == wire.OpRegister:
		h.Session = 0
	case op == wire.OpNonReplicated, op.Partition() && r.Reuses:
		h.Request = r.Request + 1
	default:
		r.Request++
		h.Request = r.Request
	}
	return h
}

func (r *Raw) Frame(req wire.Request) []byte {
	return wire.AppendCommand(nil, r.Header(req.Code()), req)
}

func (r *Raw) Write(b []byte) {
	r.T.Helper()
	if _, err := r.Conn.Write(b); err != nil {
		r.T.Fatalf("write: %v", err)
	}
}

// Do sends a request and reads its answer.
func (r *Raw) Do(req wire.Request) Answer {
	r.T.Helper()
	r.Write(r.Frame(req))
	return r.Read()
}

// Must decodes the payload of a success.
func (r *Raw) Must(req wire.Request, into wire.Reply) Answer {
	r.T.Helper()
	a := r.Do(req)
	payload, err := a.Payload()
	if err != nil {
		r.T.Fatalf("%s: %v", req.Code(), err)
	}
	if into != nil {
		if err := into.Decode(payload); err != nil {
			r.T.Fatalf("%s: decode reply: %v", req.Code(), err)
		}
	}
	return a
}

// Want demands an error code.
func (r *Raw) Want(req wire.Request, code wire.ErrorCode) Answer {
	r.T.Helper()
	a := r.Do(req)
	if got := a.Code(); got != code {
		r.T.Fatalf("%s: code %d (%v), want %d (%v)", req.Code(), got, got, code, code)
	}
	return a
}

func (r *Raw) Read() Answer {
	r.T.Helper()
	a, err := r.TryRead(Patience)
	if err != nil {
		r.T.Fatalf("read: %v", err)
	}
	return a
}

func (r *Raw) TryRead(limit time.Duration) (a Answer, err error) {
	_ = r.Conn.SetReadDeadline(time.Now().Add(limit))
	a.Head = make([]byte, wire.HeaderSize)
	if _, err := io.ReadFull(r.Conn, a.Head); err != nil {
		return a, err
	}
	if wire.KindOf(a.Head) == wire.FrameEviction {
		if err := a.EvictionHeader.Decode(a.Head); err != nil {
			return a, err
		}
		a.Eviction = a.EvictionHeader.Reason
		return a, nil
	}
	if err := a.Header.Decode(a.Head); err != nil {
		return a, err
	}
	a.Body = make([]byte, a.Header.Size-wire.HeaderSize)
	_, err = io.ReadFull(r.Conn, a.Body)
	return a, err
}

// Closed demands that the server ends the connection without another frame.
func (r *Raw) Closed() {
	r.T.Helper()
	_ = r.Conn.SetReadDeadline(time.Now().Add(Patience))
	n, err := io.Copy(io.Discard, r.Conn)
	if n != 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		r.T.Fatalf("connection stays open: %d bytes, %v", n, err)
	}
}

// Dismissed demands that the server says that the session is over, and ends the connection.
func (r *Raw) Dismissed() {
	r.T.Helper()
	if a := r.Read(); a.Eviction != wire.EvictNoSession {
		r.T.Fatalf("the node stops, and says %+v", a)
	}
	r.Closed()
}

// NewTopic creates a stream and a topic, and returns their IDs.
func (r *Raw) NewTopic(partitions uint32, options ...wire.Option) (stream, topic wire.Identifier) {
	r.T.Helper()
	var sd wire.StreamDetails
	r.Must(&wire.CreateStream{Name: "s" + wire.NewID().Hex()[:8]}, &sd)
	var td wire.TopicDetails
	r.Must(&wire.CreateTopic{Stream: wire.ID(sd.ID), PartitionsCount: partitions, Name: "t", Options: options}, &td)
	return wire.ID(sd.ID), wire.ID(td.ID)
}

// Batch builds a batch of payloads.
func Batch(t testing.TB, payloads ...string) wire.Batch {
	t.Helper()
	ms := make([]wire.Message, len(payloads))
	for i, p := range payloads {
		ms[i] = wire.Message{ID: wire.NewID(), Payload: []byte(p)}
	}
	b, err := wire.BuildBatch(nil, ms)
	if err != nil {
		t.Fatal(err)
	}
	return wire.Batch(b)
}

func (r *Raw) Send(stream, topic wire.Identifier, p wire.Partitioning, payloads ...string) wire.SendConfirmation {
	r.T.Helper()
	var c wire.SendConfirmations
	r.Must(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: p, Batch: Batch(r.T, payloads...)}, &c)
	if len(c.Confirmations) != 1 {
		r.T.Fatalf("%d confirmations", len(c.Confirmations))
	}
	return c.Confirmations[0]
}

// SendLarge sends one large message, and retries while the outcome is unknown: under the race detector a stream of them can delay
// heartbeats enough for an election.
func (r *Raw) SendLarge(stream, topic wire.Identifier, partition uint32, payload string) {
	r.T.Helper()
	if code := r.Repeat(r.Frame(SendTo(r.T, stream, topic, partition, payload))).Code(); code != 0 {
		r.T.Fatalf("send to partition %d: %v", partition, code)
	}
}

// Repeat resends a frame while its outcome is unknown, as Iggy's clients do.
func (r *Raw) Repeat(frame []byte) Answer {
	r.T.Helper()
	for end := time.Now().Add(Patience); ; {
		r.Write(frame)
		if a := r.Read(); a.Code() != wire.ErrTransientNotCommitted || time.Now().After(end) {
			return a
		}
	}
}

// Replay sends a batch in this way.
func (r *Raw) Replay(stream, topic wire.Identifier, p wire.Partitioning, payloads ...string) wire.SendConfirmation {
	r.T.Helper()
	payload, err := r.Repeat(r.Frame(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: p,
		Batch: Batch(r.T, payloads...)})).Payload()
	if err != nil {
		r.T.Fatalf("send: %v", err)
	}
	var c wire.SendConfirmations
	if err := c.Decode(payload); err != nil || len(c.Confirmations) != 1 {
		r.T.Fatalf("%d confirmations, %v", len(c.Confirmations), err)
	}
	return c.Confirmations[0]
}

func PollRequest(stream, topic wire.Identifier, partition uint32, from uint64, count uint32) *wire.PollMessages {
	return &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(partition),
		Strategy: wire.PollingStrategy{Kind: wire.StrategyOffset, Value: from}, Count: count,
	}
}

func (r *Raw) Poll(req wire.Request) ([]string, wire.PolledMessages) {
	r.T.Helper()
	out, pm, err := r.TryPoll(req)
	if err != nil {
		r.T.Fatalf("%s: %v", req.Code(), err)
	}
	return out, pm
}

func (r *Raw) TryPoll(req wire.Request) (out []string, pm wire.PolledMessages, err error) {
	r.T.Helper()
	payload, err := r.Do(req).Payload()
	if err == nil {
		err = pm.Decode(payload)
	}
	if err != nil {
		return nil, pm, err
	}
	for m := range pm.Messages() {
		out = append(out, string(m.Payload))
	}
	return out, pm, nil
}

// Join makes the session a member.
func (r *Raw) Join(stream, topic wire.Identifier) *Member {
	r.T.Helper()
	r.Must(&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: GroupG}, nil)
	return &Member{r, stream, topic}
}

// Group describes group "g".
func (r *Raw) Group(stream, topic wire.Identifier) (d wire.GroupDetails) {
	r.T.Helper()
	r.Must(&wire.GetConsumerGroup{Stream: stream, Topic: topic, Group: GroupG}, &d)
	return d
}

// GroupTopic makes a topic with a group and so many messages in each partition.
func (r *Raw) GroupTopic(partitions uint32, messages int) (stream, topic wire.Identifier) {
	r.T.Helper()
	stream, topic = r.NewTopic(partitions)
	r.Must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, nil)
	for p := range partitions {
		for i := range messages {
			r.Send(stream, topic, wire.PartitionID(p), fmt.Sprintf("%d/%d", p, i))
		}
	}
	return stream, topic
}

// Bare sends a frame with a body that need not be one of the command's.
func (r *Raw) Bare(h wire.RequestHeader, body []byte) Answer {
	r.T.Helper()
	r.Write(wire.AppendRequest(nil, h, body))
	return r.Read()
}

// NonReplicated is the header of a read with any code.
func (r *Raw) NonReplicated(code wire.Code) wire.RequestHeader {
	return wire.RequestHeader{Client: r.Client, Session: r.Session, Request: r.Request + 1, Operation: wire.OpNonReplicated, Code: code}
}

// Replicated is the header of a replicated request; without a session it carries one all the same.
func (r *Raw) Replicated(op wire.Operation) wire.RequestHeader {
	r.Request++
	return wire.RequestHeader{Client: r.Client, Session: max(r.Session, 1), Request: r.Request, Operation: op}
}

func SendTo(t testing.TB, stream, topic wire.Identifier, p uint32, text string) *wire.SendMessages {
	t.Helper()
	return &wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(p), Batch: Batch(t, text)}
}

// Capabilities declares what a connection is.
func (r *Raw) Capabilities(flags uint64) wire.CapabilitiesReply {
	r.T.Helper()
	var c wire.CapabilitiesReply
	r.Must(&wire.Capabilities{Version: 1, Flags: flags}, &c)
	return c
}

func (r *Raw) All(stream, topic wire.Identifier, p uint32) []string {
	r.T.Helper()
	got, _ := r.Poll(PollRequest(stream, topic, p, 0, 100_000))
	return got
}

// Texts are the messages of the next answer.
func (r *Raw) Texts() []string {
	r.T.Helper()
	payload, err := r.Read().Payload()
	var pm wire.PolledMessages
	if err == nil {
		err = pm.Decode(payload)
	}
	if err != nil {
		r.T.Fatal(err)
	}
	var texts []string
	for m := range pm.Messages() {
		texts = append(texts, string(m.Payload))
	}
	return texts
}

func (r *Raw) NewToken(name string) string {
	r.T.Helper()
	var token wire.RawToken
	r.Must(&wire.CreatePersonalAccessToken{Name: name}, &token)
	return token.Token
}
