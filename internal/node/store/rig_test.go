package store

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is the store of a standalone node, in memory.
type rig struct {
	t       *testing.T
	host    *replica.Host
	machine *metadata.Machine
	parts   *Store
	maxPoll int
}

// noLinks is the transport of a node that reaches nobody.
type noLinks struct{}

func (noLinks) Send(uint64, []replica.Message) {}

// addLearner gives a group a learner on a node that never answers, so that its replica does not count as the only one.
func (r *rig) addLearner(to *Replica) {
	r.t.Helper()
	learner := membership.ID(1, 2)
	a := membership.Assignment{Epoch: 1, Voters: []uint64{1}, Learners: []uint64{learner}, Replicas: []uint64{1, learner}}
	if err := to.raft.Mover().Assign(a); err != nil {
		r.t.Fatal(err)
	}
	until(r.t, "the group has a learner", func() bool { return !to.Sole() })
}

func newRig(t *testing.T) *rig { return newRigOn(t, vfs.NewMem(1), "", metadata.Config{}, nil) }

// newEmptyRig has neither a cluster version nor a root user.
func newEmptyRig(t *testing.T, fs vfs.FS, bootID string, mc metadata.Config, change func(*Config)) *rig {
	t.Helper()
	clk := clock.System(nil)
	host, err := replica.Open(t.Context(), replica.Config{
		FS: fs, Dir: "/node", NodeID: 1, BootID: bootID, Clock: clk, Shards: 1, BallastBytes: -1, Transport: noLinks{},
	})
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, host: host, machine: metadata.New(mc), maxPoll: wire.DefaultMaxFrame}
	g, err := host.StartGroup(t.Context(), replica.GroupConfig{
		ID: replica.MetadataGroup, Dir: "/node/metadata", Voters: []uint64{1}, Machine: r.machine,
	})
	if err == nil {
		err = g.WaitReady(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{
		Host: host, Metadata: r.machine, MetadataGroup: g, Peers: cluster.Standalone("n"), Memory: memory.New(memory.Unlimited, 1, 0),
		FS: fs, Dir: "/node", Clock: clk, Logger: slog.New(slog.DiscardHandler),
	}
	if change != nil {
		change(&cfg)
	}
	r.parts = New(cfg)
	r.parts.Start()
	t.Cleanup(func() {
		r.parts.Close()
		if err := host.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return r
}

func (r *rig) raiseVersion() {
	raise := metadata.RaiseVersion{Version: metadata.Oldest}
	if err := r.commit(&metadata.Command{Operation: metadata.OpRaiseVersion, Body: raise.Append(nil)}).Err; err != nil {
		r.t.Fatal(err)
	}
}

func newRigOn(t *testing.T, fs vfs.FS, bootID string, mc metadata.Config, change func(*Config)) *rig {
	t.Helper()
	r := newEmptyRig(t, fs, bootID, mc, change)
	r.raiseVersion()
	if !r.parts.AwaitFirstSync(t.Context(), time.Minute) {
		t.Fatal("the store has not caught up with the metadata")
	}
	hash, err := credential.NewHasher(credential.Config{Cheap: true}).Hash(t.Context(), "secret")
	if err == nil && r.machine.Catalog().UserByID(0) == nil {
		boot := metadata.Bootstrap{Username: "root", PasswordHash: hash}
		err = r.commit(&metadata.Command{Operation: metadata.OpBootstrap, Body: boot.Append(nil)}).Err
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rig) commit(cmd *metadata.Command) metadata.Result {
	done := make(chan metadata.Result, 1)
	cmd.Now, cmd.Done = r.parts.cfg.Clock.Now(), func(res metadata.Result) { done <- res }
	if err := r.parts.Propose(r.t.Context(), cmd); err != nil {
		return metadata.Result{Err: err}
	}
	return <-done
}

// peer is a client that calls the store directly.
type peer struct {
	Origin

	r        *rig
	t        *testing.T
	budget   *Budget
	request  uint64
	outcomes chan error
}

func (r *rig) connect() *peer {
	return &peer{Origin: Origin{Client: wire.NewID()}, r: r, t: r.t, budget: r.parts.NewBudget(nil), outcomes: make(chan error, 1)}
}

// Done implements Answer.
func (p *peer) Done(o Outcome) { p.outcomes <- o.Err }

func (p *peer) login() {
	p.t.Helper()
	secret := metadata.Secret{Revision: p.r.machine.Catalog().UserByID(0).Revision}
	res := p.r.commit(&metadata.Command{Client: p.Client, Operation: wire.OpRegister, Secret: secret})
	if p.Session = res.Session; res.Err != nil {
		p.t.Fatal(res.Err)
	}
}

func (p *peer) consumer(who wire.Consumer, stream, topic wire.Identifier, id uint32) Consumer {
	_, t := p.r.machine.Catalog().Topic(stream, topic)
	return p.r.parts.Partition(t, t.Partitions[id]).Consumer(t, who, p.Client)
}

// do executes a request and waits for its outcome. Only a poll has a payload.
func (p *peer) do(req wire.Request) (payload []byte, err error) {
	p.request++
	switch q := req.(type) {
	case *wire.PollMessages:
		out, err := p.poll(q)
		defer out.Release()
		return slices.Concat(out.AppendRecords([][]byte{wire.AppendPollPrefix(nil, out.PartitionID, out.CurrentOffset, out.Count)})...), err
	case *wire.SendMessages:
		id, _ := q.Partitioning.Resolve(math.MaxUint32, nil)
		part := p.consumer(wire.Consumer{Kind: wire.ConsumerSingle}, q.Stream, q.Topic, id).Part
		s := &partition.Send{Client: p.Client, Request: p.request, Batch: slices.Clone(q.Batch)}
		s.Done = func(s *partition.Send) { p.outcomes <- s.Err }
		if err := s.Verify(); err != nil || !part.AwaitStart(p.t.Context(), time.Minute) {
			p.t.Fatalf("running %v, %v", part.Running(), err)
		}
		if code := part.Send(p.t.Context(), s, Submit{}); code != 0 {
			return nil, code
		}
	case OffsetRequest:
		to := q.Target()
		c := p.consumer(to.Consumer, to.Stream, to.Topic, to.Partition.ID)
		if err = c.PrepareWrite(p.t.Context()); err == nil {
			err = c.WriteOffset(p.t.Context(), p.Origin, p.request, q, Submit{}, p)
		}
	default:
		return nil, p.r.commit(&metadata.Command{
			Client: p.Client, Session: p.Session, Request: p.request, Operation: wire.OperationFor(q.Code()), Body: q.Append(nil),
		}).Err
	}
	if err != nil {
		return nil, err
	}
	return nil, <-p.outcomes
}

func (p *peer) poll(m *wire.PollMessages) (*Polled, error) {
	q := Poll{Origin: p.Origin, Request: *m, MaxBytes: p.r.maxPoll, Budget: p.budget, To: p}
	q.Consumer = p.consumer(m.Consumer, m.Stream, m.Topic, m.Partition.ID)
	out := new(Polled)
	if ok, err := q.Prepare(p.t.Context(), out); !ok {
		return out, err
	}
	later, err := q.Execute(p.t.Context(), out)
	if later {
		err = <-p.outcomes
	}
	return out, err
}

// say sends a message to topic s/t.
func (p *peer) say(id uint32, text string) {
	p.t.Helper()
	batch, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte(text)}})
	if err == nil {
		_, err = p.do(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(id), Batch: batch})
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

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

var until = testwait.For
