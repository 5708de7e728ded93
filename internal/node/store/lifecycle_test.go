package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// startsSoon checks that a partition that is made now is running in less time than any start may take to fail.
func (p *peer) startsSoon(name string) {
	p.t.Helper()
	if _, err := p.do(&wire.CreateTopic{Stream: wire.Name("s"), Name: name, PartitionsCount: 1}); err != nil {
		p.t.Fatal(err)
	}
	_, top := p.r.machine.Catalog().Topic(wire.Name("s"), wire.Name(name))
	if !p.r.parts.Partition(top, top.Partitions[0]).AwaitStart(p.t.Context(), 5*time.Second) {
		p.t.Fatalf("the partition of topic %s does not start", name)
	}
}

// Partitions that were deleted before their start began wait for it; the start may be waiting for a worker.
func TestDeletedBeforeTheirStart(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	var deleted []*Partition
	r.parts.mu.Lock()
	for i := range r.parts.cfg.Workers {
		part := &Partition{Key: Key{Stream: 9, ID: uint32(i), Created: 1}}
		part.store = r.parts
		part.id, part.incarnation.GroupRef, part.started, part.removed = part.GroupID(), part.ref(), make(chan struct{}), make(chan struct{})
		r.parts.parts[part.id], r.parts.unreconciled[&part.Replica] = part, struct{}{}
		deleted = append(deleted, part)
	}
	r.parts.mu.Unlock()
	if _, err := p.do(&wire.CreateStream{Name: "s"}); err != nil {
		t.Fatal(err)
	}
	until(t, "it is noticed that they are gone", func() bool {
		r.parts.mu.RLock()
		defer r.parts.mu.RUnlock()
		return len(r.parts.parts) == 0
	})
	for i := range 10 {
		p.startsSoon(fmt.Sprint("t", i))
	}
	// A start that a client waits for has workers of its own, so the others must be checked directly.
	until(t, "the deletions hold no worker", func() bool { return len(r.parts.workers) == 0 })
	for _, part := range deleted {
		part.err = replica.ErrStopped
		close(part.started)
	}
}

// A partition that somebody asks for does not wait for all the others, as after a restart with thousands of them.
func TestWantedPartitionStartsFirst(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	if _, err := p.do(&wire.CreateStream{Name: "s"}); err != nil {
		t.Fatal(err)
	}
	for range r.parts.cfg.Workers {
		r.parts.workers <- struct{}{}
	}
	defer func() {
		for range r.parts.cfg.Workers {
			<-r.parts.workers
		}
	}()
	p.startsSoon("with-a-starter")
	if _, err := p.do(&wire.CreateTopic{Stream: wire.Name("s"), Name: "others", PartitionsCount: maxStarting + 1}); err != nil {
		t.Fatal(err)
	}
	until(t, "all starters wait for a worker", func() bool {
		r.parts.mu.RLock()
		defer r.parts.mu.RUnlock()
		return r.parts.background.starters == maxStarting && len(r.parts.background.waiting) == 1
	})
	p.startsSoon("polled")
}

// After a restart figures are told when they are complete, or not at all.
func TestFiguresOfPartitionsThatStart(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newRig(t)
		p := r.connect()
		p.login()
		for _, q := range []wire.Request{&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 2}} {
			if _, err := p.do(q); err != nil {
				t.Fatal(err)
			}
		}
		for partition := range uint32(2) {
			p.say(partition, "a")
			p.say(partition, "b")
		}

		for range r.parts.cfg.Workers { // they are busy with others
			r.parts.workers <- struct{}{}
		}
		r.parts.mu.Lock()
		for id := range r.parts.parts {
			if err := r.host.StopGroup(t.Context(), id, false); err != nil {
				t.Error(err)
			}
			delete(r.parts.parts, id)
		}
		r.parts.mu.Unlock()

		cat := r.machine.Catalog()
		if err := r.parts.AwaitStats(t.Context(), cat.Topics()); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Errorf("while partitions wait for their start: %v", err)
		}
		var parts []*Partition
		for top, mp := range cat.Partitions() {
			parts = append(parts, r.parts.Partition(top, mp))
			parts[len(parts)-1].PrioritizeStart()
		}
		if err := r.parts.AwaitStats(t.Context(), cat.Topics()); err != nil || parts[0].Stats().Messages+parts[1].Stats().Messages != 4 {
			t.Errorf("%+v, %+v, %v", parts[0].Stats(), parts[1].Stats(), err)
		}
		for range r.parts.cfg.Workers {
			<-r.parts.workers
		}
	})
}

// Partitions whose first entry is not on the disk yet have no leader, and keep no other partition from opening its log.
func TestStartsOnASlowDisk(t *testing.T) {
	goOn := make(chan struct{})
	slow := vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.Contains(op.Name, "/topics/0/") && strings.HasSuffix(op.Name, ".log") {
			<-goOn
		}
		return nil
	})
	r := newRigOn(t, slow, "", metadata.Config{}, nil)
	defer close(goOn)
	p := r.connect()
	p.login()
	if _, err := p.do(&wire.CreateStream{Name: "s"}); err != nil {
		t.Fatal(err)
	}
	create := &wire.CreateTopic{Stream: wire.Name("s"), Name: "slow", PartitionsCount: uint32(r.parts.cfg.Workers)}
	if _, err := p.do(create); err != nil {
		t.Fatal(err)
	}
	if _, err := p.do(&wire.CreateTopic{Stream: wire.Name("s"), Name: "next", PartitionsCount: 10}); err != nil {
		t.Fatal(err)
	}
	for _, mp := range r.machine.Catalog().Partitions() {
		until(t, "an open log", func() bool { return r.parts.cfg.Host.Group(mp.Group()) != nil })
	}
}

// A send that a recovery's pause has held is repeated when the topic is deleted. Its acknowledgement would be for a lost record.
func TestDeletedPartitionAdmitsNoSend(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	p.mustDo(&wire.CreateStream{Name: "s"})
	p.startsSoon("t")
	_, topic := r.machine.Catalog().Topic(wire.Name("s"), wire.Name("t"))
	part := r.parts.Partition(topic, topic.Partitions[0])
	send := func() wire.ErrorCode {
		batch, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
		s := &partition.Send{Batch: batch}
		if err != nil || s.Verify() != nil {
			t.Fatal("invalid batch: ", err)
		}
		return part.SendAndWait(t.Context(), s)
	}
	until(t, "a send succeeds", func() bool { return send() == 0 })
	r.parts.mu.RLock() // the replica cannot be stopped meanwhile
	defer r.parts.mu.RUnlock()
	p.mustDo(&wire.DeleteTopic{Stream: wire.Name("s"), Topic: wire.Name("t")})
	if code := send(); code != wire.ErrTransientNotAccepted {
		t.Errorf("got status %d", code)
	}
}

// A request that began with an older catalog does not bring a deleted partition back, nor takes the one that has its ids now for it.
func TestDeletedPartitionStaysAway(t *testing.T) {
	fs := vfs.NewMem(1)
	r := newRigOn(t, fs, "", metadata.Config{}, nil)
	p := r.connect()
	p.login()
	if _, err := p.do(&wire.CreateStream{Name: "s"}); err != nil {
		t.Fatal(err)
	}
	p.startsSoon("t")
	_, old := r.machine.Catalog().Topic(wire.Name("s"), wire.Name("t"))
	deleted := old.Partitions[0]
	if _, err := p.do(&wire.DeleteTopic{Stream: wire.Name("s"), Topic: wire.Name("t")}); err != nil {
		t.Fatal(err)
	}
	until(t, "the partition is gone", func() bool {
		_, err := fs.Stat("/node/" + StreamsDir + "/0")
		return vfs.IsNotExist(err)
	})
	for _, again := range []bool{false, true} {
		if again {
			p.startsSoon("t")
		}
		if part := r.parts.Partition(old, deleted); part != nil {
			t.Errorf("made again %v: partition %v runs", again, part.id)
		}
		if part := r.parts.Lookup(deleted.Group()); part != nil {
			t.Errorf("made again %v: found partition %v", again, part.id)
		}
		if r.parts.Local(KeyOf(old, deleted)) != nil {
			t.Errorf("recreated %v: the deleted partition has a local replica", again)
		}
	}
}

// A partition whose state does not fit its log takes no messages, but those that it has can still be read.
func TestPartitionThatCannotLeadIsRead(t *testing.T) {
	virtualtime.Prefer(t, testPartitionThatCannotLeadIsRead)
}

func testPartitionThatCannotLeadIsRead(t *testing.T) {
	fs := vfs.NewMem(1)
	r := newRigOn(t, fs, "", metadata.Config{}, nil)
	p := r.connect()
	p.login()
	stream, topic := wire.Name("s"), wire.Name("t")
	send := func(partition uint32, messages int) error {
		batch, err := wire.BuildBatch(nil, slices.Repeat([]wire.Message{{Payload: []byte("x")}}, messages))
		if err == nil {
			_, err = p.do(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(partition), Batch: batch})
		}
		return err
	}
	_, err1 := p.do(&wire.CreateStream{Name: "s"})
	_, err2 := p.do(&wire.CreateTopic{Stream: stream, Name: "t", PartitionsCount: 2})
	if err := errors.Join(err1, err2, send(0, 1), send(1, 2)); err != nil {
		t.Fatal(err)
	}
	// The first one gets the checkpoint of the second, which has one message more.
	_, top := r.machine.Catalog().Topic(stream, topic)
	one, two := r.parts.Partition(top, top.Partitions[0]), r.parts.Partition(top, top.Partitions[1])
	for _, part := range []*Partition{one, two} {
		if err := r.host.StopGroup(t.Context(), part.id, false); err != nil {
			t.Fatal(err)
		}
	}
	index, state, err := segment.List(fs, r.parts.dirOf(two.incarnation)).LoadCheckpoint(uint64(two.id))
	if err == nil {
		err = segment.WriteCheckpoint(fs, r.parts.dirOf(one.incarnation), uint64(one.id), index, state)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.parts.mu.Lock()
	delete(r.parts.parts, one.id)
	r.parts.mu.Unlock()

	if err := send(0, 1); !errors.Is(err, wire.ErrTransientNotAccepted) {
		t.Errorf("send: %v", err)
	}
	body, err := p.do(&wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Strategy: wire.FromOffset(0), Count: 10,
	})
	var polled wire.PolledMessages
	if err == nil {
		err = polled.Decode(body)
	}
	if err != nil || polled.Count != 1 {
		t.Errorf("%d messages, %v", polled.Count, err)
	}
	if again := r.parts.Lookup(one.id); !again.Running() || !again.Fenced() || !again.Sole() {
		t.Errorf("running %v, fenced %v", again.Running(), again.Fenced())
	}
}

// A partition that has no room for another client refuses it for minutes, and says so.
func TestCrowdedPartitionSaysSo(t *testing.T) {
	var lines bytes.Buffer // written by one shard, before the answer
	r := newRigOn(t, vfs.NewMem(1), "", metadata.Config{}, func(c *Config) {
		c.Clients, c.Logger = 1, slog.New(slog.NewTextHandler(&lines, nil))
	})
	first := r.connect()
	first.login()
	stream, topic := first.topicOf(1)
	if lines.Len() > 0 {
		t.Errorf("logged for the first client: %s", &lines)
	}
	second := r.connect()
	second.login()
	_, err := second.do(&wire.StoreConsumerOffset{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(0),
	})
	if !errors.Is(err, wire.ErrTransientNotAccepted) || !strings.Contains(lines.String(), "dedup_clients_max") {
		t.Errorf("%v, logged: %s", err, &lines)
	}
}

// preempted is a context whose first reader is held up right after it looked, until goOn.
type preempted struct {
	context.Context
	once         sync.Once
	looked, goOn chan struct{}
}

func (c *preempted) Err() error {
	err := c.Context.Err()
	c.once.Do(func() {
		close(c.looked)
		<-c.goOn
	})
	return err
}

// Close waits for a start that found the partitions open a moment before.
func TestCloseWaitsForStarts(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	if _, err := p.do(&wire.CreateStream{Name: "s"}); err != nil {
		t.Fatal(err)
	}
	r.parts.Close()
	if _, err := p.do(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1}); err != nil {
		t.Fatal(err)
	}
	_, top := r.machine.Catalog().Topic(wire.Name("s"), wire.Name("t"))

	ctx, cancel := context.WithCancel(t.Context())
	c := &preempted{Context: ctx, looked: make(chan struct{}), goOn: make(chan struct{})}
	parts := &Store{cfg: r.parts.cfg, ctx: c, cancel: cancel, workers: make(chan struct{}, 1), parts: map[replica.GroupID]*Partition{},
		unreconciled: map[*Replica]struct{}{}}
	entered := make(chan *Partition)
	go func() { entered <- parts.Partition(top, top.Partitions[0]) }()
	<-c.looked
	closed := make(chan struct{})
	go func() {
		parts.Close()
		close(closed)
	}()
	select {
	case <-closed:
		t.Error("closed while a start was about to begin")
	case <-time.After(100 * time.Millisecond): // it has to wait, which nothing shows
	}
	close(c.goOn)
	part := <-entered
	<-closed
	select {
	case <-part.started:
	default:
		t.Error("closed while a start was under way")
	}
}
