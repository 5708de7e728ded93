package broker

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is a broker on a node of one, in memory.
type rig struct {
	t       testing.TB
	b       *Broker
	host    *replica.Host
	machine *metadata.Machine
	parts   *store.Store
	router  *route.Router
	links   heartbeatTrap
}

// tuning changes the configuration of the layers below the broker.
type tuning func(*store.Config, *route.Config, *upkeep.RetentionConfig)

const rootPassword = "secret"

func newRig(t testing.TB) *rig {
	t.Helper()
	return newRigWith(t, metadata.Config{}, nil)
}

// newRigWith makes a rig with a configuration of its own.
func newRigWith(t testing.TB, mc metadata.Config, change func(*Config), tune ...tuning) *rig {
	t.Helper()
	return newRigOn(t, vfs.NewMem(1), "", mc, change, tune...)
}

// newRigOn makes a rig on a disk that was in use before, since this boot of the machine or an earlier one.
func newRigOn(t testing.TB, fs vfs.FS, bootID string, mc metadata.Config, change func(*Config), tune ...tuning) *rig {
	t.Helper()
	r := &rig{t: t}
	clk := clock.System(nil)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	var err error
	hostConfig := replica.Config{FS: fs, Dir: "/node", NodeID: 1, BootID: bootID, Clock: clk, Shards: 1, BallastBytes: -1}
	hostConfig.Transport = &r.links
	hostConfig.JournalBytes = 256 << 10
	if r.host, err = replica.Open(ctx, hostConfig); err != nil {
		t.Fatal(err)
	}
	r.machine = metadata.New(mc)
	g, err := r.host.StartGroup(ctx, replica.GroupConfig{
		ID: replica.MetadataGroup, Dir: "/node/metadata", Voters: []uint64{1}, Machine: r.machine,
	})
	if err == nil {
		err = g.WaitReady(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	hasher := credential.NewHasher(credential.Config{Cheap: true})
	hash, err := hasher.Hash(ctx, rootPassword)
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{
		Metadata: r.machine, Peers: cluster.Standalone("n"), Hasher: hasher, Clock: clk, Version: "1.2.3", DataDir: "/",
		Heartbeat: time.Minute, Memory: memory.New(memory.Unlimited, 1, 0), Logger: slog.New(slog.DiscardHandler),
		Roster: func(netip.Addr) wire.Roster {
			return wire.Roster{Name: "c", Nodes: []wire.Node{{Name: "n", IP: "127.0.0.1", TCP: 1}}}
		},
	}
	if change != nil {
		change(&cfg)
	}
	sc := store.Config{
		Host: r.host, Metadata: r.machine, MetadataGroup: g, Peers: cfg.Peers, Memory: cfg.Memory, FS: fs, Dir: "/node", Clock: clk,
		Logger: cfg.Logger,
	}
	rc := route.Config{Peers: cfg.Peers, Memory: cfg.Memory, Clock: clk, Logger: cfg.Logger, MaxFrame: cfg.MaxFrame}
	var retention upkeep.RetentionConfig
	for _, f := range tune {
		f(&sc, &rc, &retention)
	}
	r.parts = store.New(sc)
	rc.Store = r.parts
	r.router = route.New(rc)
	cfg.Store, cfg.Router = r.parts, r.router
	var stop func()
	r.b, stop = StartWithAdmin(r.host, retention, cfg)
	r.raiseVersion(metadata.Oldest)
	if !r.parts.AwaitFirstSync(ctx, time.Minute) {
		t.Fatal("the store has not caught up with the metadata")
	}
	done := make(chan metadata.Result, 1)
	boot := metadata.Bootstrap{Username: "root", PasswordHash: hash}
	bootstrap := &metadata.Command{
		Operation: metadata.OpBootstrap, Body: boot.Append(nil), Now: clk.Now(), Done: func(r metadata.Result) { done <- r },
	}
	if err := g.Submit(ctx, bootstrap); err != nil {
		t.Fatal(err)
	}
	if res := <-done; res.Err != nil {
		t.Fatal(res.Err)
	}
	t.Cleanup(func() {
		r.parts.Close()
		stop()
		r.router.Close()
		if err := r.host.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return r
}

// addLearner gives a running group a learner on a node that never answers. The group still commits alone, but its replica is not Sole.
// Fake peers do not have that effect: Sole follows the Raft configuration.
func (r *rig) addLearner(to *store.Replica) {
	r.t.Helper()
	learner := membership.ID(1, 2)
	a := membership.Assignment{Epoch: 1, Voters: []uint64{1}, Learners: []uint64{learner}, Replicas: []uint64{1, learner}}
	if err := r.host.Group(to.Group()).Mover().Assign(a); err != nil {
		r.t.Fatal(err)
	}
	until(r.t, "the group has a learner", func() bool { return !to.Sole() })
}

// peer is a client without a gateway.
type peer struct {
	r       *rig
	t       testing.TB
	conn    *Conn
	client  wire.U128
	request uint64
	answers chan reply
}

// reply is the answer to a request.
type reply struct {
	Outcome

	request uint64
}

// asked is a request that will be answered.
type asked struct {
	p       *peer
	request uint64
}

// Done implements Answer.
func (a asked) Done(o Outcome) { a.p.answers <- reply{o, a.request} }

func (r *rig) connect() *peer {
	p := &peer{r: r, t: r.t, client: wire.NewID(), answers: make(chan reply, 1024)}
	p.conn = r.b.Connect(Peer{Transport: wire.TransportTCP, Address: netip.MustParseAddrPort("127.0.0.1:1")})
	return p
}

// next is the next answer.
func (p *peer) next() reply {
	p.t.Helper()
	select {
	case a := <-p.answers:
		return a
	case <-time.After(20 * time.Second):
		p.t.Fatal("no answer")
		return reply{}
	}
}

// do has a request served and gives the payload of a success.
func (p *peer) do(req wire.Request) ([]byte, error) {
	p.t.Helper()
	if q, ok := req.(*wire.PollMessages); ok {
		out, err := p.poll(q)
		payload := wire.AppendPollPrefix(nil, out.PartitionID, out.CurrentOffset, out.Count)
		for _, records := range out.AppendRecords(nil) {
			payload = append(payload, records...)
		}
		out.Release()
		return payload, err
	}
	if q, ok := req.(*wire.AwaitMessages); ok {
		var out Polled
		defer out.Release()
		later, err := p.conn.Await(q, false, &out, asked{p, 0})
		if later {
			err = p.next().Err
		}
		return nil, err
	}
	if q, ok := req.(*wire.ExportMessages); ok {
		var out Polled
		defer out.Release()
		return nil, p.conn.Export(q, &out)
	}
	if wire.OperationFor(req.Code()) == wire.OpNonReplicated {
		reply, err := p.conn.Get(req)
		if reply == nil {
			return nil, err
		}
		return reply.Append(nil), err
	}
	p.request++
	var err error
	if q, ok := req.(*wire.SendMessages); ok {
		err = p.send(p.request, q)
	} else {
		err = p.conn.Change(req, p.request, wire.U128{}, asked{p, p.request})
	}
	if err != nil {
		return nil, err
	}
	a := p.next()
	return a.Reply, a.Err
}

// poll waits until the offset is stored, too.
func (p *peer) poll(q *wire.PollMessages) (*Polled, error) {
	p.t.Helper()
	out := new(Polled)
	later, err := p.conn.Poll(q, out, asked{p, 0})
	if later {
		err = p.next().Err
	}
	return out, err
}

// body is what a batch is in. After the last use it is something else.
type body struct {
	bytes []byte
	uses  atomic.Int32
}

func (m *body) Retain()   { m.uses.Add(1) }
func (m *body) Size() int { return len(m.bytes) }

func (m *body) Release() {
	if m.uses.Add(-1) == 0 {
		clear(m.bytes)
	}
}

// send hands a send over as it comes from a client: encoded, in memory of its own.
func (p *peer) send(request uint64, q *wire.SendMessages) error {
	p.t.Helper()
	var m wire.SendMessages
	in := &body{bytes: q.Append(nil)}
	in.Retain()
	if err := compressed.DecodeSend(&m, in.bytes); err != nil {
		p.t.Fatal(err)
	}
	return p.conn.Send(&m, in, request, asked{p, request})
}

func (p *peer) login() {
	p.t.Helper()
	if _, err := p.conn.Login(p.client, &wire.LoginRegister{Username: "root", Password: rootPassword}, nil); err != nil {
		p.t.Fatal(err)
	}
}

// logText is a log that a test may read while the node writes to it.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

var until = testwait.For

// topicOf makes a topic of one partition with n messages of 256 KiB.
func (p *peer) topicOf(n int) (stream, topic wire.Identifier) {
	p.t.Helper()
	stream, topic = wire.Name("s"), wire.Name("t")
	batch, err := wire.BuildBatch(nil, []wire.Message{{ID: wire.NewID(), Payload: make([]byte, 256<<10)}})
	reqs := []wire.Request{&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: stream, Name: "t", PartitionsCount: 1}}
	for range n {
		reqs = append(reqs, &wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: batch})
	}
	for _, q := range reqs {
		if err == nil {
			_, err = p.do(q)
		}
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return stream, topic
}

// idle reports whether nothing waits for a primary or is in flight to one.
func (r *rig) idle() bool { return r.router.Held() == 0 && r.b.cfg.Memory[memory.Forwards].Used() == 0 }

// groupOffset returns the offset that a consumer group has committed in a partition.
func (r *rig) groupOffset(part *store.Partition, id uint32) (offset uint64, ok bool) {
	r.t.Helper()
	l := wire.Lag{Kind: wire.ConsumerGroup, ID: id}
	res, err := r.parts.NewBudget(nil).Reserve(r.t.Context(), store.ShortPoll)
	defer res.Cancel()
	if err := errors.Join(err, part.MeasureLag(r.t.Context(), &l, &res)); err != nil {
		r.t.Fatal(err)
	}
	return l.Offset, l.Stored
}

// StartWithAdmin is set by the external test package, because package admin imports this one.
var StartWithAdmin func(*replica.Host, upkeep.RetentionConfig, Config) (_ *Broker, stop func())
