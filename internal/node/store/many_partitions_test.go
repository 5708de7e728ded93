package store

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func (p *peer) mustDo(requests ...wire.Request) {
	p.t.Helper()
	for _, q := range requests {
		if _, err := p.do(q); err != nil {
			p.t.Fatalf("%v: %v", q.Code(), err)
		}
	}
}

// occupyWorkers keeps partitions from starting in the background until release is called.
func (r *rig) occupyWorkers() (release func()) {
	for range r.parts.cfg.Workers {
		r.parts.workers <- struct{}{}
	}
	return func() {
		for range r.parts.cfg.Workers {
			<-r.parts.workers
		}
	}
}

// Every change of the metadata visits the unreconciled replicas. With the queued starts among them, creating topics is quadratic.
func TestQueuedStartsAreNotComparedAgain(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	defer r.occupyWorkers()()
	const partitions = 50
	p.mustDo(&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: partitions})
	until(t, "the starts to be queued", func() bool { return len(r.parts.registered()) == partitions })
	r.parts.mu.RLock()
	if n := len(r.parts.unreconciled); n != 0 {
		t.Errorf("each change of the metadata visits %d replicas", n)
	}
	r.parts.mu.RUnlock()
	p.mustDo(&wire.DeleteTopic{Stream: wire.ID(0), Topic: wire.ID(0)})
	until(t, "the queued starts to be dropped", func() bool { return len(r.parts.registered()) == 0 })
}

// Starts in another order than that of the group ids would move half of a shard's list for each partition of a restart.
func TestStartsAreQueuedByGroupID(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	defer r.occupyWorkers()()
	p.mustDo(&wire.CreateStream{Name: "a"}, &wire.CreateStream{Name: "b"},
		&wire.CreateTopic{Stream: wire.ID(0), Name: "first", PartitionsCount: maxStarting})
	until(t, "all starters to wait for a worker", func() bool {
		r.parts.mu.RLock()
		defer r.parts.mu.RUnlock()
		return r.parts.background.starters == maxStarting && len(r.parts.background.waiting) == 0
	})
	r.parts.mu.Lock() // so that one Diff finds both topics
	_, err1 := p.do(&wire.CreateTopic{Stream: wire.ID(1), Name: "older", PartitionsCount: 1})
	_, err2 := p.do(&wire.CreateTopic{Stream: wire.ID(0), Name: "newer", PartitionsCount: 1})
	r.parts.mu.Unlock()
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	until(t, "the starts to be queued", func() bool { return len(r.parts.registered()) == maxStarting+2 })
	r.parts.mu.RLock()
	defer r.parts.mu.RUnlock()
	if queue := r.parts.background.waiting; queue[0].id > queue[1].id {
		t.Errorf("%v is queued before %v", queue[0].id, queue[1].id)
	}
}

func TestFailedBackgroundStartIsRetried(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		r := newRigOn(t, vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if op.Kind == vfs.OpMkdir && strings.Contains(op.Name, "/partitions/") && attempts.Add(1) <= 2 {
				return syscall.ENOSPC
			}
			return nil
		}), "", metadata.Config{}, nil)
		p := r.connect()
		p.login()
		p.mustDo(&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 1})
		until(t, "the third start", func() bool { return len(r.parts.Running()) == 1 && attempts.Load() >= 3 })
	})
}

// listCounter counts the entries that listings return.
type listCounter struct {
	vfs.FS

	entries int
}

func (c *listCounter) List(dir string) ([]vfs.DirEntry, error) {
	entries, err := c.FS.List(dir)
	c.entries += len(entries)
	return entries, err
}

func TestDeletingManyPartitionsListsFewEntries(t *testing.T) {
	const partitions = 500
	for _, perTopic := range []int{1, partitions} {
		fs := &listCounter{FS: vfs.NewMem(1)}
		s := &Store{cfg: Config{Dir: "/", FS: fs}}
		var dirs []string
		for i := range partitions {
			dirs = append(dirs, "/"+fmt.Sprintf(partitionDirFormat, 0, i/perTopic, i%perTopic, 1))
			if err := fs.MkdirAll(dirs[i]); err != nil {
				t.Fatal(err)
			}
		}
		for _, dir := range dirs {
			if err := s.removeDir(dir); err != nil {
				t.Fatal(err)
			}
		}
		if fs.entries > 3*partitions {
			t.Errorf("%d per topic: %d entries listed for %d partitions", perTopic, fs.entries, partitions)
		}
		if left, err := fs.List(path.Join("/", StreamsDir)); err != nil || len(left)+len(s.occupants) > 0 {
			t.Errorf("%d per topic: left %v and %v, %v", perTopic, left, s.occupants, err)
		}
	}
}

// The scan for orphaned offsets is called every second. It must visit the partitions only while one may have such offsets.
func TestIdlePartitionsAreNotScannedForOrphanedOffsets(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	release := r.occupyWorkers()
	s, topic := wire.ID(0), wire.ID(0)
	p.mustDo(&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 1},
		&wire.CreateConsumerGroup{Stream: s, Topic: topic, Name: "a"}, &wire.CreateConsumerGroup{Stream: s, Topic: topic, Name: "b"},
		&wire.DeleteConsumerGroup{Stream: s, Topic: topic, Group: wire.Name("a")})
	until(t, "the start to be queued", func() bool { return len(r.parts.registered()) == 1 })
	part := r.parts.registered()[0]
	visits := func() bool {
		part.disbanded = 0
		r.parts.DeleteOrphanedOffsets(t.Context())
		return part.disbanded != 0
	}
	if visits() {
		t.Error("a partition was visited before its start")
	}
	release()
	until(t, "the start", part.Running)
	if !visits() {
		t.Error("no visit after the start")
	}
	if visits() {
		t.Error("a visit although nothing has changed")
	}
	p.mustDo(&wire.DeleteConsumerGroup{Stream: s, Topic: topic, Group: wire.Name("b")})
	if !visits() {
		t.Error("no visit after another deletion")
	}
}

// Revocations are looked for after every change of the metadata, so only the topics that have some may be visited.
func TestPendingRevocationsFollowTheCatalog(t *testing.T) {
	r := newRig(t)
	first, second := r.connect(), r.connect()
	first.login()
	second.login()
	var starts RevocationStarts
	check := func(topics int) {
		t.Helper()
		cat := r.machine.Catalog()
		got, want := slices.Collect(starts.pendingIn(cat)), slices.Collect(Revocations(cat))
		if !slices.Equal(got, want) || len(starts.topics) != topics {
			t.Fatalf("%v in %d topics, want %v in %d", got, len(starts.topics), want, topics)
		}
	}
	s, g := wire.ID(0), wire.Name("g")
	first.mustDo(&wire.CreateStream{Name: "s"})
	for i := range uint32(4) {
		first.mustDo(&wire.CreateTopic{Stream: s, Name: fmt.Sprint("t", i), PartitionsCount: 2},
			&wire.CreateConsumerGroup{Stream: s, Topic: wire.ID(i), Name: "g"}, &wire.JoinConsumerGroup{Stream: s, Topic: wire.ID(i), Group: g})
	}
	check(0)
	second.mustDo(&wire.JoinConsumerGroup{Stream: s, Topic: wire.ID(3), Group: g})
	check(1)
	second.mustDo(&wire.JoinConsumerGroup{Stream: s, Topic: wire.ID(1), Group: g})
	check(2)
	check(2)
	first.mustDo(&wire.CreateConsumerGroup{Stream: s, Topic: wire.ID(1), Name: "other"})
	check(2)
	first.mustDo(&wire.LeaveConsumerGroup{Stream: s, Topic: wire.ID(1), Group: g})
	check(1)
	first.mustDo(&wire.DeleteStream{Stream: s})
	check(0)
}
