package server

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

// raw is a client that writes frames as it likes.
type raw struct {
	t       testing.TB
	addr    net.Addr
	nc      net.Conn
	client  wire.U128
	session uint64
	request uint64 // the last one used
	// reuses has all partition operations go under the number of the next metadata operation, as some clients do.
	reuses bool
}

func dial(t testing.TB, s *fleetNode) *raw {
	t.Helper()
	return dialAt(t, s.Addr())
}

func dialAt(t testing.TB, addr net.Addr) *raw {
	t.Helper()
	nc, err := dialAddr(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return &raw{t: t, addr: addr, nc: nc, client: wire.NewID()}
}

// login signs in as root.
func login(t testing.TB, s *fleetNode) *raw {
	t.Helper()
	r := dial(t, s)
	r.login("iggy", "iggy")
	return r
}

func loginAs(t testing.TB, addr net.Addr, client wire.U128) *raw {
	t.Helper()
	r := dialAt(t, addr)
	r.client = client
	r.login("iggy", "iggy")
	return r
}

func loginBody(user, password string) *wire.LoginRegister {
	return &wire.LoginRegister{Version: wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "raw", SDKVersion: "1"}, Username: user,
		Password: password}
}

func (r *raw) login(user, password string) {
	r.t.Helper()
	rep := r.do(loginBody(user, password))
	payload, err := rep.payload()
	if err != nil {
		r.t.Fatalf("login: %v", err)
	}
	var lr wire.LoginReply
	if err := lr.Decode(payload); err != nil || lr.Session == 0 {
		r.t.Fatalf("login reply: %+v %v", lr, err)
	}
	r.session = lr.Session
	r.request = 0
}

// reconnect loses the connection and goes on over a new one, to the same node, as the same client.
func (r *raw) reconnect() {
	r.t.Helper()
	_ = r.nc.Close()
	n := loginAs(r.t, r.addr, r.client)
	r.nc, r.session = n.nc, n.session
}

// answer is a frame from the server.
type answer struct {
	head     []byte
	h        wire.ReplyHeader
	body     []byte
	eviction wire.EvictionReason
	ev       wire.EvictionHeader
}

// code is the error of an answer wherever it is, 0 = none.
func (a answer) code() wire.ErrorCode {
	if a.eviction != 0 {
		return wire.StatusOf(a.eviction.Err(wire.CurrentVersion, 0, 0))
	}
	if a.h.Status != 0 {
		return a.h.Status
	}
	if a.h.Operation.Framed() && len(a.body) > 0 {
		if _, err := wire.SplitResult(a.body); err != nil {
			return wire.StatusOf(err)
		}
	}
	return 0
}

// payload is the body without the result section.
func (a answer) payload() ([]byte, error) {
	if c := a.code(); c != 0 {
		return nil, c
	}
	if a.eviction != 0 {
		return nil, errors.New(a.eviction.String())
	}
	if a.h.Operation.Framed() && len(a.body) > 0 {
		return wire.SplitResult(a.body)
	}
	return a.body, nil
}

// header of the next request for a command.
func (r *raw) header(c wire.Code) wire.RequestHeader {
	h := wire.RequestHeader{Client: r.client, Session: r.session}
	op := wire.OperationFor(c)
	switch {
	case op == wire.OpRegister:
		h.Session = 0
	case op == wire.OpNonReplicated, op.Partition() && r.reuses:
		h.Request = r.request + 1
	default:
		r.request++
		h.Request = r.request
	}
	return h
}

func (r *raw) frame(req wire.Request) []byte {
	return wire.AppendCommand(nil, r.header(req.Code()), req)
}

func (r *raw) write(b []byte) {
	r.t.Helper()
	if _, err := r.nc.Write(b); err != nil {
		r.t.Fatalf("write: %v", err)
	}
}

// do sends a request and reads its answer.
func (r *raw) do(req wire.Request) answer {
	r.t.Helper()
	r.write(r.frame(req))
	return r.read()
}

// must decodes the payload of a success.
func (r *raw) must(req wire.Request, into wire.Reply) answer {
	r.t.Helper()
	a := r.do(req)
	payload, err := a.payload()
	if err != nil {
		r.t.Fatalf("%s: %v", req.Code(), err)
	}
	if into != nil {
		if err := into.Decode(payload); err != nil {
			r.t.Fatalf("%s: decode reply: %v", req.Code(), err)
		}
	}
	return a
}

// want demands an error code.
func (r *raw) want(req wire.Request, code wire.ErrorCode) answer {
	r.t.Helper()
	a := r.do(req)
	if got := a.code(); got != code {
		r.t.Fatalf("%s: code %d (%v), want %d (%v)", req.Code(), got, got, code, code)
	}
	return a
}

func (r *raw) read() answer {
	r.t.Helper()
	a, err := r.tryRead(patience)
	if err != nil {
		r.t.Fatalf("read: %v", err)
	}
	return a
}

func (r *raw) tryRead(limit time.Duration) (a answer, err error) {
	_ = r.nc.SetReadDeadline(time.Now().Add(limit))
	a.head = make([]byte, wire.HeaderSize)
	if _, err := io.ReadFull(r.nc, a.head); err != nil {
		return a, err
	}
	if wire.KindOf(a.head) == wire.FrameEviction {
		if err := a.ev.Decode(a.head); err != nil {
			return a, err
		}
		a.eviction = a.ev.Reason
		return a, nil
	}
	if err := a.h.Decode(a.head); err != nil {
		return a, err
	}
	a.body = make([]byte, a.h.Size-wire.HeaderSize)
	_, err = io.ReadFull(r.nc, a.body)
	return a, err
}

// closed demands that the server ends the connection without another frame.
func (r *raw) closed() {
	r.t.Helper()
	_ = r.nc.SetReadDeadline(time.Now().Add(patience))
	n, err := io.Copy(io.Discard, r.nc)
	if n != 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		r.t.Fatalf("connection stays open: %d bytes, %v", n, err)
	}
}

// dismissed demands that the server says that the session is over, and ends the connection.
func (r *raw) dismissed() {
	r.t.Helper()
	if a := r.read(); a.eviction != wire.EvictNoSession {
		r.t.Fatalf("the node stops, and says %+v", a)
	}
	r.closed()
}

// topic makes a stream and a topic and gives their ids.
func (r *raw) topic(partitions uint32, options ...wire.Option) (stream, topic wire.Identifier) {
	r.t.Helper()
	var sd wire.StreamDetails
	r.must(&wire.CreateStream{Name: "s" + wire.NewID().Hex()[:8]}, &sd)
	var td wire.TopicDetails
	r.must(&wire.CreateTopic{Stream: wire.ID(sd.ID), PartitionsCount: partitions, Name: "t", Options: options}, &td)
	return wire.ID(sd.ID), wire.ID(td.ID)
}

// batch builds a batch of payloads.
func batch(t testing.TB, payloads ...string) wire.Batch {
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

func (r *raw) send(stream, topic wire.Identifier, p wire.Partitioning, payloads ...string) wire.SendConfirmation {
	r.t.Helper()
	var c wire.SendConfirmations
	r.must(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: p, Batch: batch(r.t, payloads...)}, &c)
	if len(c.Confirmations) != 1 {
		r.t.Fatalf("%d confirmations", len(c.Confirmations))
	}
	return c.Confirmations[0]
}

// sendLarge sends one large message, and retries while the outcome is unknown: under the race detector a stream of them can delay
// heartbeats enough for an election.
func (r *raw) sendLarge(stream, topic wire.Identifier, partition uint32, payload string) {
	r.t.Helper()
	if code := r.repeat(r.frame(sendTo(r.t, stream, topic, partition, payload))).code(); code != 0 {
		r.t.Fatalf("send to partition %d: %v", partition, code)
	}
}

// repeat sends a frame as released clients do: as long as the outcome is unknown, the same again.
func (r *raw) repeat(frame []byte) answer {
	r.t.Helper()
	for end := time.Now().Add(patience); ; {
		r.write(frame)
		if a := r.read(); a.code() != wire.ErrTransientNotCommitted || time.Now().After(end) {
			return a
		}
	}
}

// replay sends a batch in this way.
func (r *raw) replay(stream, topic wire.Identifier, p wire.Partitioning, payloads ...string) wire.SendConfirmation {
	r.t.Helper()
	payload, err := r.repeat(r.frame(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: p,
		Batch: batch(r.t, payloads...)})).payload()
	if err != nil {
		r.t.Fatalf("send: %v", err)
	}
	var c wire.SendConfirmations
	if err := c.Decode(payload); err != nil || len(c.Confirmations) != 1 {
		r.t.Fatalf("%d confirmations, %v", len(c.Confirmations), err)
	}
	return c.Confirmations[0]
}

func pollRequest(stream, topic wire.Identifier, partition uint32, from uint64, count uint32) *wire.PollMessages {
	return &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(partition),
		Strategy: wire.PollingStrategy{Kind: wire.StrategyOffset, Value: from}, Count: count,
	}
}

func (r *raw) poll(req wire.Request) ([]string, wire.PolledMessages) {
	r.t.Helper()
	out, pm, err := r.tryPoll(req)
	if err != nil {
		r.t.Fatalf("%s: %v", req.Code(), err)
	}
	return out, pm
}

func (r *raw) tryPoll(req wire.Request) (out []string, pm wire.PolledMessages, err error) {
	r.t.Helper()
	payload, err := r.do(req).payload()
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

// join makes the session a member.
func (r *raw) join(stream, topic wire.Identifier) *member {
	r.t.Helper()
	r.must(&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: groupG}, nil)
	return &member{r, stream, topic}
}

// group describes group "g".
func (r *raw) group(stream, topic wire.Identifier) (d wire.GroupDetails) {
	r.t.Helper()
	r.must(&wire.GetConsumerGroup{Stream: stream, Topic: topic, Group: groupG}, &d)
	return d
}

// groupTopic makes a topic with a group and so many messages in each partition.
func (r *raw) groupTopic(partitions uint32, messages int) (stream, topic wire.Identifier) {
	r.t.Helper()
	stream, topic = r.topic(partitions)
	r.must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, nil)
	for p := range partitions {
		for i := range messages {
			r.send(stream, topic, wire.PartitionID(p), fmt.Sprintf("%d/%d", p, i))
		}
	}
	return stream, topic
}

// bare sends a frame with a body that need not be one of the command's.
func (r *raw) bare(h wire.RequestHeader, body []byte) answer {
	r.t.Helper()
	r.write(wire.AppendRequest(nil, h, body))
	return r.read()
}

// nonReplicated is the header of a read with any code.
func (r *raw) nonReplicated(code wire.Code) wire.RequestHeader {
	return wire.RequestHeader{Client: r.client, Session: r.session, Request: r.request + 1, Operation: wire.OpNonReplicated, Code: code}
}

// replicated is the header of a replicated request; without a session it carries one all the same.
func (r *raw) replicated(op wire.Operation) wire.RequestHeader {
	r.request++
	return wire.RequestHeader{Client: r.client, Session: max(r.session, 1), Request: r.request, Operation: op}
}

func sendTo(t testing.TB, stream, topic wire.Identifier, p uint32, text string) *wire.SendMessages {
	t.Helper()
	return &wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(p), Batch: batch(t, text)}
}

// capabilities declares what a connection is.
func (r *raw) capabilities(flags uint64) wire.CapabilitiesReply {
	r.t.Helper()
	var c wire.CapabilitiesReply
	r.must(&wire.Capabilities{Version: 1, Flags: flags}, &c)
	return c
}

func (r *raw) all(stream, topic wire.Identifier, p uint32) []string {
	r.t.Helper()
	got, _ := r.poll(pollRequest(stream, topic, p, 0, 100_000))
	return got
}

// texts are the messages of the next answer.
func (r *raw) texts() []string {
	r.t.Helper()
	payload, err := r.read().payload()
	var pm wire.PolledMessages
	if err == nil {
		err = pm.Decode(payload)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	var texts []string
	for m := range pm.Messages() {
		texts = append(texts, string(m.Payload))
	}
	return texts
}

func (r *raw) newToken(name string) string {
	r.t.Helper()
	var token wire.RawToken
	r.must(&wire.CreatePersonalAccessToken{Name: name}, &token)
	return token.Token
}
