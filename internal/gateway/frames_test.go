package gateway

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testbroker"
	"github.com/whippetmq/whippet/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newFrames serves the frames of a node of one, in memory, with root/secret as root.
func newFrames(t testing.TB, afterBootstrap ...*metadata.Command) *Frames {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fs, clk, hasher := vfs.NewMem(1), clock.System(nil), credential.NewHasher(credential.Config{Cheap: true})
	host, err := replica.Open(ctx, replica.Config{FS: fs, Dir: "/node", NodeID: 1, Clock: clk, Shards: 1, BallastBytes: -1})
	must(err)
	machine := metadata.New(metadata.Config{})
	group, err := host.StartGroup(ctx, replica.GroupConfig{ID: replica.MetadataGroup, Dir: "/node/metadata", Voters: []uint64{1},
		Machine: machine})
	must(err)
	must(group.WaitReady(ctx))
	peers, accounts, log := cluster.Standalone("n"), memory.New(memory.Unlimited, 1, 0), slog.New(slog.DiscardHandler)
	parts := store.New(store.Config{
		Host: host, Metadata: machine, MetadataGroup: group, Peers: peers, Memory: accounts, FS: fs, Dir: "/node", Clock: clk, Logger: log,
	})
	router := route.New(route.Config{Store: parts, Peers: peers, Memory: accounts, Clock: clk, Logger: log})
	b, stop := testbroker.Start(host, upkeep.RetentionConfig{}, broker.Config{
		Metadata: machine, Store: parts, Router: router, Peers: peers, Memory: accounts, Hasher: hasher, Clock: clk, Version: "1.2.3",
		DataDir: "/",
		Logger:  log,
		Roster: func(netip.Addr) wire.Roster {
			return wire.Roster{Name: "c", Nodes: []wire.Node{{Name: "n", IP: "127.0.0.1", TCP: 1}}}
		},
	})
	t.Cleanup(func() {
		parts.Close()
		stop()
		router.Close()
		if err := host.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	hash, err := hasher.Hash(ctx, "secret")
	must(err)
	boot := metadata.Bootstrap{Username: "root", PasswordHash: hash}
	raise := metadata.RaiseVersion{Version: metadata.Oldest}
	must(router.Commit(ctx, &metadata.Command{Operation: metadata.OpRaiseVersion, Body: raise.Append(nil)}).Err)
	if !parts.AwaitFirstSync(ctx, time.Minute) {
		t.Fatal("the store has not caught up with the metadata")
	}
	must(router.Commit(ctx, &metadata.Command{Operation: metadata.OpBootstrap, Body: boot.Append(nil)}).Err)
	for _, cmd := range afterBootstrap {
		must(router.Commit(ctx, cmd).Err)
	}
	return &Frames{Broker: b}
}

// peer is a connection without a socket.
type peer struct {
	t       testing.TB
	conn    Conn
	client  wire.U128
	request uint64
	replies chan *Reply
}

func (p *peer) Reply(r *Reply) { p.replies <- r }
func (p *peer) Cork(bool)      {}

func connect(t testing.TB, f *Frames) *peer {
	p := &peer{t: t, client: wire.NewID(), replies: make(chan *Reply, 1024)}
	p.conn = f.Connect(broker.Peer{Transport: wire.TransportTCP, Address: netip.MustParseAddrPort("127.0.0.1:1")}, p)
	return p
}

// handle hands a request over and waits for its one answer.
func (p *peer) handle(h *wire.RequestHeader, body []byte) (wire.ReplyHeader, wire.EvictionReason, []byte) {
	p.t.Helper()
	var b *Buffer
	if len(body) > 0 {
		b = GetBuffer(len(body))
		copy(b.B, body)
	}
	h.Size = uint32(wire.HeaderSize + len(body))
	rep := p.conn.Handle(&Header{RequestHeader: *h}, b)
	if rep == nil {
		select {
		case rep = <-p.replies:
		case <-time.After(20 * time.Second):
			p.t.Fatalf("no answer to operation %d, code %d", h.Operation, h.Code)
		}
	}
	var frame []byte
	for _, s := range rep.Segments(nil) {
		frame = append(frame, s...)
	}
	if len(frame) != rep.Size() || rep.Cost() != int(h.Size) || rep.Unsolicited() {
		p.t.Fatalf("reply of %d bytes says %d, cost %d of %d", len(frame), rep.Size(), rep.Cost(), h.Size)
	}
	rep.Release()
	if wire.KindOf(frame) == wire.FrameEviction {
		var ev wire.EvictionHeader
		if err := ev.Decode(frame); err != nil {
			p.t.Fatal(err)
		}
		return wire.ReplyHeader{}, ev.Reason, nil
	}
	var rh wire.ReplyHeader
	if err := rh.Decode(frame); err != nil {
		p.t.Fatal(err)
	}
	if int(rh.Size) != len(frame) || rh.Request != h.Request || rh.Client != h.Client {
		p.t.Fatalf("reply %+v to %+v", rh, h)
	}
	return rh, 0, frame[wire.HeaderSize:]
}

// do sends a command and gives the payload of a success.
func (p *peer) do(req wire.Request) ([]byte, error) {
	p.t.Helper()
	h := wire.RequestHeader{Client: p.client, Session: 1, Kind: wire.FrameRequest}
	body := req.Append(nil)
	h.SetCommand(req.Code(), body)
	switch {
	case h.Operation == wire.OpRegister:
		h.Session = 0
	case h.Operation.Replicated():
		p.request++
		h.Request = p.request
	}
	rh, reason, payload := p.handle(&h, body)
	if reason != 0 {
		return nil, reason.Err(wire.CurrentVersion, 0, 0)
	}
	return rh.Payload(payload)
}

func (p *peer) login(req wire.Request) {
	p.t.Helper()
	if _, err := p.do(req); err != nil {
		p.t.Fatal(err)
	}
}

func version() wire.ClientVersion {
	return wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "x", SDKVersion: "1"}
}

func root() wire.Request {
	return &wire.LoginRegister{Version: version(), Username: "root", Password: "secret"}
}

func TestEveryCommandNeedsItsSession(t *testing.T) {
	p := connect(t, newFrames(t))
	defer p.conn.Close()
	for _, info := range wire.Commands() {
		h := wire.RequestHeader{Client: p.client, Operation: info.Operation, Session: 1, Request: 1}
		switch info.Operation {
		case wire.OpNonReplicated:
			h.Code = info.Code
		case wire.OpRegister:
			continue
		}
		rh, reason, _ := p.handle(&h, nil)
		ok := info.Auth == wire.AuthNone || info.Code == wire.CodeLogoutUser
		if !ok && rh.Status != wire.ErrUnauthenticated && reason != wire.EvictNoSession {
			t.Errorf("%s: %v %v", info.Name, rh.Status, reason)
		}
	}
}

// A command of the table that has no row is known, and answered as not offered.
func TestEveryCommandIsAnswered(t *testing.T) {
	raise := metadata.RaiseVersion{Version: metadata.Newest} // or each newer command would wait for it
	f := newFrames(t, &metadata.Command{Operation: metadata.OpRaiseVersion, Body: raise.Append(nil)})
	p := connect(t, f)
	defer p.conn.Close()
	p.login(root())
	for _, info := range wire.Commands() {
		if info.Operation == wire.OpRegister || info.Operation == wire.OpLogout {
			continue
		}
		req := info.New()
		_, err := p.do(req)
		polls := slices.Contains([]wire.Code{
			wire.CodePing, wire.CodePollMessages, wire.CodePollMessagesOnPrimary, wire.CodeAwaitMessages, wire.CodeAwaitMessagesOnPrimary,
			wire.CodeExportMessages,
		}, info.Code)
		if f.Broker.NewRequest(info.Code) == nil && !polls && info.Operation == wire.OpNonReplicated && !info.Legacy {
			t.Errorf("%s is not in the command table: %v", info.Name, err)
		}
	}
}

// A client that is evicted without having asked is told so by a frame that counts as no answer.
func TestEvictionThatNobodyAskedFor(t *testing.T) {
	p := connect(t, newFrames(t))
	defer p.conn.Close()
	p.conn.(*conn).evicted(p.client, wire.EvictStaleClient)
	rep := <-p.replies
	defer rep.Release()
	var ev wire.EvictionHeader
	if err := ev.Decode(rep.Segments(nil)[0]); err != nil || ev.Reason != wire.EvictStaleClient || ev.Client != p.client {
		t.Errorf("%+v, %v", ev, err)
	}
	if !rep.Unsolicited() || rep.Size() != wire.HeaderSize {
		t.Error("it counts as an answer")
	}
}

// FuzzHandle plays any sequence of requests on one connection: never a panic,
// and exactly one answer each.
func FuzzHandle(f *testing.F) {
	seed := func(op wire.Operation, code wire.Code, req wire.Request) {
		b := []byte{byte(op)}
		b = binary.LittleEndian.AppendUint16(b, uint16(code))
		body := req.Append(nil)
		b = binary.LittleEndian.AppendUint16(b, uint16(len(body)))
		f.Add(append(b, body...))
	}
	id := wire.ID(0)
	ms, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
	if err != nil {
		f.Fatal(err)
	}
	for _, req := range []wire.Request{
		&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: id, Name: "t", PartitionsCount: 2}, &wire.DeleteTopic{Stream: id, Topic: id},
		&wire.SendMessages{Stream: id, Topic: id, Partitioning: wire.PartitionID(0), Batch: ms},
		&wire.PollMessages{Consumer: wire.SingleConsumer(id), Stream: id, Topic: id, Strategy: wire.PollingStrategy{Kind: 1}, Count: 5,
			AutoCommit: true},
		&wire.StoreConsumerOffset{Consumer: wire.SingleConsumer(id), Stream: id, Topic: id, Partition: wire.SomePartition(0)},
		&wire.UpdateTopic{Stream: id, Topic: id, Name: "u"}, &wire.CreatePartitions{Stream: id, Topic: id, PartitionsCount: 3},
		&wire.Capabilities{Flags: 3}, &wire.AttachConsumerSession{}, &wire.ClusterStatus{Flags: 1}, &wire.LogoutUser{},
		&wire.GetClient{ClientID: 1},
		&wire.LoginRegister{Version: wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "x", SDKVersion: "1"}, Username: "ab",
			Password: "cd"},
	} {
		seed(wire.OperationFor(req.Code()), req.Code(), req)
	}
	frames := newFrames(f)
	setup := connect(f, frames)
	setup.login(root())
	var ticket wire.TicketReply // whoever has it signs in without a hash
	if payload, err := setup.do(&wire.Ticket{}); err != nil || ticket.Decode(payload) != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p := connect(t, frames)
		defer p.conn.Close()
		signIn := func() { p.login(&wire.LoginRegisterWithPat{Version: version(), Token: ticket.Token}) }
		signIn()
		for n := 0; n < 16 && len(data) >= 5; n++ {
			op, code, size := wire.Operation(data[0]), binary.LittleEndian.Uint16(data[1:]), int(binary.LittleEndian.Uint16(data[3:]))
			data = data[5:]
			body := data[:min(size, len(data))]
			data = data[len(body):]
			p.request++
			h := wire.RequestHeader{Kind: wire.FrameRequest, Client: p.client, Session: 1, Request: p.request, Operation: op, Code: wire.Code(code)}
			if op == wire.OpRegister {
				h.Session, h.Request = 0, 0
			}
			if h.Validate() != nil && !op.Internal() {
				continue
			}
			p.handle(&h, body)
			if !p.conn.Bound() {
				signIn()
			}
		}
		select {
		case rep := <-p.replies:
			t.Fatalf("a second answer of %d bytes", rep.Size())
		default:
		}
	})
}

// A segment deletion has a log index also if the wait for its effect times out.
func TestUnknownOutcomeIsNotMarkedAsFinal(t *testing.T) {
	for err, final := range map[error]bool{nil: true, wire.ErrPartitionNotFound: true, wire.ErrTransientNotCommitted: false} {
		r := Reply{head: wire.ReplyHeader{Operation: wire.OpDeleteSegments, Op: 7}}
		if r.markCommitted012(&broker.Outcome{Index: 7, Err: err}); r.committed != final {
			t.Errorf("%v: committed = %t", err, r.committed)
		}
	}
}
