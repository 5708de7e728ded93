package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// ledger is what is known of a group's log, whichever replica it was seen on first. Nothing in it may ever change.
type ledger struct {
	c       *cluster
	w       *world
	id      replica.GroupID
	entries []uint64          // hash of the entry at each index
	states  map[uint64]uint64 // hash of the state at some indexes
	eras    []*era            // the last one is the present
	last    map[uint32]uint64 // newest write of each producer
	deleted bool              // a client has requested its deletion
	undead  bool              // nodes that have not learned of the deletion since their start have recreated it
	lostOn  []*node           // where a fault has deleted one of its files
	hurtOn  []*node           // where one has deleted or changed one
	led     time.Duration     // when it was last seen with a leader
	leader  *node             // the newest one
	term    uint64            // its term

	sequences []record.Sequence // what each idempotent producer stores next
}

// era is what lies between two purges. Offsets begin at 0 in each.
type era struct {
	generation uint64          // of the purge that it began with, 0 = none
	marks      []mark          // of the message at each offset
	times      []time.Duration // its timestamp, by which it ages: it may be committed many seconds later
	acked      uint64          // offset behind the newest acknowledged write
	trimmed    uint64          // messages below may be gone
	shares     map[uint32]*share
}

// fail is for what must not be, but in a group that is to be forgotten soon.
func (l *ledger) fail(format string, args ...any) {
	if !l.undead {
		l.w.fail(format, args...)
	}
}

func (l *ledger) now() *era { return l.eras[len(l.eras)-1] }

// era is that of a purge, nil when no replica has applied one.
func (l *ledger) era(generation uint64) *era {
	for _, e := range l.eras {
		if e.generation == generation {
			return e
		}
	}
	return nil
}

// mark tells messages apart: it is how each payload begins.
type mark struct {
	producer uint32
	write    uint64 // number of the producer's write to this partition, from 1 on
	position uint32 // in the write's batch
}

const markBytes = 16

func (m mark) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, m.producer)
	b = binary.LittleEndian.AppendUint64(b, m.write)
	return binary.LittleEndian.AppendUint32(b, m.position)
}

func markOf(payload []byte) (m mark) {
	if len(payload) < markBytes {
		return m
	}
	return mark{binary.LittleEndian.Uint32(payload), binary.LittleEndian.Uint64(payload[4:]), binary.LittleEndian.Uint32(payload[12:])}
}

func (m mark) String() string {
	return fmt.Sprintf("message %d of write %d of producer %d", m.position, m.write, m.producer)
}

// stateEvery is how many entries lie between two comparisons of the replicas' states.
const stateEvery = 64

// watched is a state machine whose log is entered into the ledger.
type watched struct {
	replica.Machine
	n  *node
	id replica.GroupID
}

// Apply implements replica.Machine.
func (m *watched) Apply(e record.Entry, rs []replica.Request) error {
	if m.n.disk.dead {
		return m.Machine.Apply(e, rs)
	}
	// Before the outcome is told, which happens in Apply.
	l := m.n.c.ledger(m.id)
	l.applied(m.n, e)
	err := m.Machine.Apply(e, rs)
	if p, ok := m.Machine.(*partition.Replica); ok && !record.IsData(e.Data) {
		if generation := p.Stats().Generation; generation > l.now().generation {
			l.w.tell(m.n.String(), "group %s: is the first to apply a purge, index %d of term %d", l.id, e.Index, e.Term)
			l.eras = append(l.eras, &era{generation: generation})
		}
	}
	if err != nil {
		return err
	}
	k := m.n.known[m.id]
	m.n.known[m.id] = known{k.term, max(k.applied, e.Index), k.epoch}
	if e.Index%stateEvery == 0 {
		l.state(m.n, e.Index, m.Machine)
	}
	return nil
}

// Lead implements replica.Machine.
func (m *watched) Lead(term uint64, leading bool) error {
	if l := m.n.c.ledger(m.id); leading && !m.n.disk.dead && term >= l.term {
		if term == l.term && l.leader != m.n && !l.deleted {
			l.fail("group %s: %v and %v lead in term %d", l.id, l.leader, m.n, term)
		}
		l.term, l.leader = term, m.n
		l.deposed()
	}
	return m.Machine.Lead(term, leading)
}

// deposed: from the moment that a node leads, no leader of an older term may be able to prove that it does. It may well believe it, and
// even begin to: one that stood still finds the acknowledgements of its first entry when it goes on.
func (l *ledger) deposed() {
	for _, n := range l.c.nodes {
		if g := n.group(l.id); !l.deleted && g != nil && g.Status().Term < l.term && g.VerifyLeader(doNotWait) == nil {
			l.fail("group %s: %v leads in term %d, and %v can still prove that it does", l.id, l.leader, l.term, n)
		}
	}
}

// overtaken: once a replica has applied an index, a leader that has not must not let a reader pass, who may have seen it there.
func (l *ledger) overtaken(by *node, index uint64) {
	if l.leader == nil || l.leader == by {
		return
	}
	if g := l.leader.group(l.id); g != nil && g.Status().Applied < index && g.ReadBarrier(doNotWait) == nil {
		l.fail("group %s: %v has applied index %d, and %v lets readers pass without it", l.id, by, index, l.leader)
	}
}

func (l *ledger) applied(n *node, e record.Entry) {
	l.overtaken(n, e.Index)
	hash := xxh3.HashSeed(e.Data, e.Term)
	for uint64(len(l.entries)) <= e.Index {
		l.entries = append(l.entries, 0)
	}
	known := &l.entries[e.Index]
	if *known != 0 {
		l.undead = l.undead || l.deleted && *known != hash
		if *known != hash {
			l.fail("group %s: node %d applies another entry at index %d than was applied before", l.id, n.id, e.Index)
		}
		return
	}
	*known = hash
	if !record.IsData(e.Data) {
		return
	}
	b := wire.Batch(e.Data)
	l.w.tell(n.String(), "group %s: is the first to apply index %d of term %d, offset %d", l.id, e.Index, e.Term, b.BaseOffset())
	if base, next := b.BaseOffset(), len(l.now().marks); base != uint64(next) {
		l.undead = l.undead || l.deleted // the entry that was there before may have been one without messages
		l.fail("group %s: the entry at index %d has offset %d, the next one is %d", l.id, e.Index, base, next)
	}
	l.checkSequence(b)
	stamp := max(b.BaseTimestamp(), b.OriginTimestamp()) // whatever the node says, it is no older than its send
	for m := range b.Messages() {
		l.commit(markOf(m.Payload), time.Duration(stamp-epoch)*time.Microsecond)
	}
}

// commit takes the next message.
func (l *ledger) commit(m mark, stamp time.Duration) {
	e := l.now()
	if n := len(e.marks); m.position > 0 && (n == 0 || e.marks[n-1] != mark{m.producer, m.write, m.position - 1}) {
		l.fail("group %s: %v does not follow the one before it", l.id, m)
	}
	e.marks, e.times = append(e.marks, m), append(e.times, stamp)
	if m.position > 0 {
		return
	}
	p := l.c.producers[m.producer]
	lane, last := p.lane(l.id), l.last[m.producer]
	l.last[m.producer] = max(last, m.write)
	for skipped := last + 1; skipped < m.write; skipped++ {
		if _, ended := lane.ended[skipped]; !ended {
			l.fail("group %s: %v is stored before write %d", l.id, m, skipped)
		}
	}
	unknown, ended := lane.ended[m.write]
	switch {
	case ended && !unknown:
		l.fail("group %s: %v was refused and is stored", l.id, m)
	case ended:
		lane.ended[m.write] = p.repeats // once, unless each attempt was a request of its own
	case m.write <= last && !p.repeats:
		l.fail("group %s: %v is stored twice", l.id, m)
	}
}

// acknowledged checks what a producer was told.
func (l *ledger) acknowledged(m mark, offset uint64) {
	for _, e := range slices.Backward(l.eras) { // it may have been purged since
		if offset < uint64(len(e.marks)) && e.marks[offset] == m {
			e.acked = max(e.acked, offset+1)
			return
		}
	}
	l.fail("group %s: %v was acknowledged at offset %d and is not there", l.id, m, offset)
}

// state compares the replicas' states at one index.
func (l *ledger) state(n *node, index uint64, m replica.Machine) {
	hash := xxh3.Hash(m.Checkpoint(nil))
	if known, there := l.states[index]; there && known != hash {
		l.fail("group %s: node %d has another state at index %d than was there before", l.id, n.id, index)
	}
	l.states[index] = hash
}

// read checks what a poll returned, and gives the number of messages.
func (l *ledger) read(n *node, e *era, r *partition.PollResult) uint32 {
	if r.Count == 0 {
		return 0
	}
	var records []byte
	for _, piece := range r.Records() {
		records = append(records, piece...)
	}
	at := r.First
	for len(records) > 0 {
		b, rest, err := wire.ParseBatch(records)
		if err != nil || b.Verify() != nil {
			l.fail("group %s: node %d served a batch that is not valid at offset %d: %v", l.id, n.id, at, err)
			return 0
		}
		records = rest
		for m := range b.Messages() {
			switch got := markOf(m.Payload); {
			case m.Offset != at:
				l.fail("group %s: node %d served offset %d in place of %d", l.id, n.id, m.Offset, at)
			case at >= uint64(len(e.marks)):
				l.fail("group %s: node %d served offset %d, which is not committed", l.id, n.id, at)
				return 0
			case e.marks[at] != got:
				l.fail("group %s: node %d served %v at offset %d, where %v is", l.id, n.id, got, at, e.marks[at])
			}
			at++
		}
	}
	if at != r.Last+1 {
		l.fail("group %s: node %d served messages up to offset %d and says %d", l.id, n.id, at-1, r.Last)
	}
	return r.Count
}
