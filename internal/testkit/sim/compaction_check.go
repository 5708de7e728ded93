package sim

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/compaction"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// clockError bounds how far the clocks of two nodes drift apart in a run.
const clockError = 2 * time.Second

// keyedMessage is a message as it was committed.
type keyedMessage struct {
	key, value         string
	tombstone          bool
	offset, term, time uint64
}

// keyedHistory has the committed messages in the order of their offsets, which skip gaps.
type keyedHistory []keyedMessage

// search returns the number of messages before an offset.
func (h keyedHistory) search(offset uint64) int {
	return sort.Search(len(h), func(i int) bool { return h[i].offset >= offset })
}

func (h keyedHistory) contains(m keyedMessage) bool {
	i := h.search(m.offset)
	return i < len(h) && h[i] == m
}

// eachKeyed visits the messages of a record of either protocol.
func eachKeyed(r reader.Record, visit func(keyedMessage)) {
	batch := wire.Batch(r.Data)
	if record.IsPacked(batch) {
		batch, _ = recordbatch.AppendMessages(nil, r.Data[record.HeaderSize:], 0, batch.BaseTimestamp()) // no messages fail the checks
	} else if compressed.Is(batch) {
		batch, _ = compressed.Decompress(nil, batch, partition.MaxPollBytes) // likewise
	}
	for m := range batch.Messages() {
		f := kafkarecord.Decode(&m)
		visit(keyedMessage{string(f.Key), string(m.Payload), f.Tombstone(), m.Offset, r.Term, m.Timestamp})
	}
}

// Apply implements replica.Machine. Every replica must apply the same messages.
func (r *keyedReplica) Apply(e record.Entry, rs []replica.Request) error {
	if record.KindOf(e.Data) == record.KindData && !r.n.disk.dead {
		g, generation := r.g, r.Generation()
		g.m.c.acks += len(rs)
		eachKeyed(reader.Record{Data: e.Data, Term: e.Term}, func(m keyedMessage) {
			if history := g.history[generation]; history.search(m.offset) == len(history) {
				g.history[generation] = append(history, m)
			} else if !history.contains(m) {
				r.fail("offset %d differs from what another replica has applied", m.offset)
			}
		})
	}
	err := r.Replica.Apply(e, rs)
	if err != nil {
		r.fail("%v", err)
	}
	return err
}

func (r *keyedReplica) fail(format string, args ...any) {
	r.n.w.fail("group %s on %v: %s", r.g.id, r.n, fmt.Sprintf(format, args...))
}

// check reads the whole replica, and compares it with the history. It returns the error of a read.
func (r *keyedReplica) check() error {
	stats, boundary := r.Stats(), r.Image().Boundary()
	if r.LacksStart() {
		return partition.ErrClosed // as the store answers
	}
	history := r.g.history[stats.Generation]
	retained := history[history.search(stats.FirstOffset):history.search(stats.NextOffset)]
	present, newest := map[uint64]bool{}, map[string]uint64{}
	var out partition.PollResult
	defer out.Release()
	for next := stats.FirstOffset; retained.search(next) < len(retained); next = out.Last + 1 {
		q := partition.PollQuery{Strategy: wire.FromOffset(next), Count: math.MaxUint32, MaxBytes: 8 << 10, Form: reader.AsStored}
		if err := r.Poll(q, &out); err != nil {
			_ = r.group.Repair(doNotWait, err)
			return err
		}
		if out.Count == 0 {
			r.fail("a reader stops at offset %d, and the end is %d", next, stats.NextOffset)
			return nil
		}
		for _, rec := range out.Stored() {
			eachKeyed(rec, func(m keyedMessage) {
				if !history.contains(m) {
					r.fail("offset %d has %+v, which was not committed there", m.offset, m)
				}
				if m.offset >= next {
					present[m.offset], newest[m.key] = true, m.offset
				}
			})
		}
	}
	seen := map[string]bool{}
	for _, m := range slices.Backward(retained) {
		offset := m.offset
		last := !seen[m.key]
		seen[m.key] = true
		_, revived := newest[m.key]
		switch {
		case present[offset]:
		case offset+1 >= boundary:
			r.fail("offset %d is missing, and the image ends at %d", offset, boundary)
		case !last:
		case !m.tombstone:
			r.fail("the last value of key %s, at offset %d, is missing", m.key, offset)
		case revived:
			r.fail("key %s was deleted at offset %d, and has come back with offset %d", m.key, offset, newest[m.key])
		case m.time+r.g.policy.DeleteRetention > r.n.clock.Now()+uint64(clockError.Microseconds()):
			r.fail("the tombstone at offset %d was deleted before its time", offset)
		}
	}
	return nil
}

// unsettled says why the group is not yet compacted and equal on all replicas, or returns "".
func (g *keyedGroup) unsettled() string {
	var leader *keyedReplica
	for _, id := range g.voters {
		if r := g.replica(g.m.c.nodes[id-1]); r == nil {
			return fmt.Sprintf("group %s does not run on node %d", g.id, id)
		} else if r.group.Status().Ready {
			leader = r
		}
	}
	if leader == nil {
		return fmt.Sprintf("group %s has no leader", g.id)
	}
	action, layout := leader.nextStep()
	if active := layout.Segments; leader.passing || action != compaction.None || len(active) == 0 ||
		active[len(active)-1].BaseOffset < layout.Next && layout.Start < layout.Next {
		return fmt.Sprintf("group %s is being compacted", g.id)
	}
	for _, id := range g.voters {
		r := g.replica(g.m.c.nodes[id-1])
		if r.group.Suspect() || r.group.Status().Applied != leader.group.Status().LastIndex {
			return fmt.Sprintf("%v has not caught up with group %s", r.n, g.id)
		}
		if err := r.check(); err != nil {
			return fmt.Sprintf("%v cannot read group %s: %v", r.n, g.id, err)
		}
		if left := r.obsolete(); left != "" {
			return fmt.Sprintf("%v still has %s", r.n, left)
		}
		if !bytes.Equal(r.Checkpoint(nil), leader.Checkpoint(nil)) {
			r.fail("its state differs from the leader's")
		}
		r.compareFiles(leader)
	}
	return ""
}

// obsolete returns the replica's oldest segment if the image has replaced it.
func (r *keyedReplica) obsolete() string {
	s, image := r.group.Log().Segments()[0], r.Image()
	if image != nil && s.NextOffset <= image.Boundary() && s.LastIndex < image.Records[0].Index {
		return s.File
	}
	return ""
}

// compareFiles fails if a segment has other bytes than the leader's. A file that was corrupted differs until that part is read.
func (r *keyedReplica) compareFiles(leader *keyedReplica) {
	for _, s := range r.group.Log().Segments() {
		own, err := vfs.ReadFile(r.n.disk.mem, s.File, s.FileBytes)
		theirs, theirErr := vfs.ReadFile(leader.n.disk.mem, s.File, s.FileBytes)
		if err == nil && theirErr == nil && s.Sealed && len(own) == len(theirs) && !r.n.w.rotten[s.File] && !bytes.Equal(own, theirs) {
			r.fail("%s differs from the leader's", s.File)
		}
	}
}

func (g *keyedGroup) settle() {
	g.m.c.within(fmt.Sprintf("group %s is compacted and its replicas are equal", g.id), g.unsettled)
	if g.passes == 0 && g.m.c.acks > 200 && !g.cuts && len(g.history[0]) > 0 {
		g.m.c.w.fail("group %s was never compacted", g.id)
	}
}
