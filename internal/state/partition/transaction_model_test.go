package partition

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/wire"
)

// modelTransaction is a transaction as its coordinator knows it.
type modelTransaction struct {
	producer        txn.Producer
	number          txn.Number
	decided, commit bool
	completed       bool // the primary has acknowledged its marker
	marked          bool // a marker is in the committed log
}

// modelRecord is a committed data record.
type modelRecord struct {
	base, next uint64
	of         *modelTransaction // nil = a plain batch
	marker     bool
}

type modelProposal struct {
	data    []byte
	request replica.Request
	of      *modelTransaction
}

// transactionModel drives a primary and a follower with delayed, repeated and rejected requests. Its expectations are computed from the
// list of committed records, without any of the partition's tables.
type transactionModel struct {
	t                 *testing.T
	rng               *rand.Rand
	primary, follower *rig
	pending           []modelProposal

	all     []*modelTransaction // a number is a position here, plus one
	current [4]*modelTransaction
	grants  []txn.Grant

	records          []modelRecord
	keep, generation uint64
	purgedAt         uint64 // index
	offsets          map[uint32]uint64
	prepared         map[uint32]*Prepare
	ends             Ends
	statuses         map[wire.ErrorCode]int
}

func TestTransactionModel(t *testing.T) {
	testrace.SkipSequential(t)
	statuses := map[wire.ErrorCode]int{}
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &transactionModel{
				t: t, rng: rand.New(rand.NewPCG(seed, 1)), primary: newRig(t, Config{}), follower: newRig(t, Config{}),
				offsets: map[uint32]uint64{}, prepared: map[uint32]*Prepare{}, statuses: statuses,
			}
			if err := m.follower.p.Lead(1, false); err != nil {
				t.Fatal(err)
			}
			for range 600 {
				m.step()
			}
			m.finish()
		})
	}
	for _, code := range []wire.ErrorCode{
		0, cmd.ErrProducerFenced, cmd.ErrNotInTransaction, cmd.ErrStaleGrant, cmd.ErrOffsetConflict, wire.ErrTransientNotCommitted,
	} {
		if statuses[code] == 0 {
			t.Errorf("no request ended with status %d: %v", code, statuses)
		}
	}
}

func (m *transactionModel) step() {
	switch n := m.rng.IntN(100); {
	case n < 12:
		m.grant()
	case n < 42 && len(m.grants) > 0:
		m.write()
	case n < 55 && len(m.all) > 0:
		m.decide(m.all[m.recent(len(m.all))])
	case n < 59:
		m.submit(&Send{Batch: rawBatch(1+m.rng.IntN(2), 0, nil)}, nil)
	case n < 61:
		m.submit(&Cut{Kind: TrimBelow, Value: m.rng.Uint64N(m.ends.Next + 1), Generation: m.generation}, nil)
	case n < 62:
		m.submit(&Cut{Kind: PurgeAll, Value: m.generation + 1}, nil)
	case n < 64:
		m.changePrimary()
	case n < 66:
		m.follower.failOver()
		if err := m.follower.p.Lead(2, false); err != nil {
			m.t.Fatal(err)
		}
	default:
		m.commit(m.rng.IntN(2))
	}
}

// recent picks a position below n, usually one of the last.
func (m *transactionModel) recent(n int) int {
	if m.rng.IntN(5) == 0 {
		return m.rng.IntN(n)
	}
	return n - 1 - m.rng.IntN(min(n, 5))
}

func (m *transactionModel) grant() {
	id := m.rng.IntN(len(m.current))
	x := m.current[id]
	if x == nil || x.completed {
		producer := txn.Producer{ID: int64(id)}
		if x != nil {
			producer.Epoch = x.producer.Epoch + int16(m.rng.IntN(2))
		}
		x = &modelTransaction{producer: producer, number: txn.Number(len(m.all) + 1)}
		m.all, m.current[id] = append(m.all, x), x
	}
	if !x.decided {
		m.grants = append(m.grants, txn.Grant{Producer: x.producer, Number: x.number, Seen: m.primary.index})
	}
}

func (m *transactionModel) write() {
	g := m.grants[m.recent(len(m.grants))]
	var q replica.Request
	if key := m.rng.Uint32N(8); key < 2 {
		q = prepareUnder(g, key, m.offset(key), m.rng.Uint64N(m.ends.Next+1))
	} else {
		s := sendUnder(g, 0, 1+m.rng.IntN(2))
		if r := m.primary.p.state.table(record.Kafka).rows[uint64(g.Producer.ID)]; r != nil && r.newest().epoch == uint16(g.Producer.Epoch) {
			s.Sequence = int32(r.newest().first + r.newest().count)
		}
		q = s
	}
	x := m.all[g.Number-1]
	if !m.submit(q, x) && !x.decided && g.Seen >= m.purgedAt {
		m.t.Fatalf("a write with the fresh grant %+v is refused: %v", g, errOf(q))
	}
}

func (m *transactionModel) offset(key uint32) uint64 {
	if offset, ok := m.offsets[key]; ok {
		return offset
	}
	return NoOffset
}

// decide sends the marker of a transaction, which may have been sent before.
func (m *transactionModel) decide(x *modelTransaction) {
	if !x.decided {
		x.decided, x.commit = true, m.rng.IntN(2) == 0
	}
	m.submit(&Marker{Marker: txn.Marker{Producer: x.producer, Number: x.number, Commit: x.commit}, Done: func(q *Marker) {
		if q.Err == nil && !x.marked || StatusOf(q.Err) == cmd.ErrTransactionBusy {
			m.t.Fatalf("marker of %+v: %v", x, q.Err)
		}
		x.completed = x.completed || q.Err == nil
	}}, x)
}

// submit reports whether the request was admitted. Raft may then reject it, together with those before it.
func (m *transactionModel) submit(q replica.Request, of *modelTransaction) bool {
	data := m.primary.p.Admit(q)
	if data == nil {
		m.statuses[StatusOf(errOf(q))]++
		return false
	}
	m.pending = append(m.pending, modelProposal{slices.Clone(data), q, of})
	for len(m.pending) > 0 && m.rng.IntN(8) == 0 {
		last := len(m.pending) - 1
		m.primary.p.Rejected([]replica.Request{m.pending[last].request})
		m.pending = m.pending[:last]
	}
	return true
}

// changePrimary commits some of the entries in flight, and loses the others.
func (m *transactionModel) changePrimary() {
	m.commit(m.rng.IntN(len(m.pending) + 1))
	m.pending, m.primary, m.follower = nil, m.follower, m.primary
	if err := cmp.Or(m.follower.p.Lead(2, false), m.primary.p.Lead(2, true)); err != nil {
		m.t.Fatal(err)
	}
}

func (m *transactionModel) commit(n int) {
	for ; n > 0 && len(m.pending) > 0; n-- {
		p := m.pending[0]
		m.pending = m.pending[1:]
		want := m.record(p)
		m.follower.apply(p.data)
		m.primary.apply(p.data, p.request)
		if got := StatusOf(errOf(p.request)); got != want {
			m.t.Fatalf("%+v: status %d, want %d", p.request, got, want)
		}
		m.statuses[want]++
		m.check()
	}
}

// record applies a committed proposal to the model, and returns the status of its request.
func (m *transactionModel) record(p modelProposal) wire.ErrorCode {
	marker, isMarker := p.request.(*Marker)
	if p.of != nil && p.of.marked && !isMarker {
		m.t.Fatalf("%T after the marker of %+v", p.request, p.of)
	}
	if record.IsData(p.data) {
		base := record.BaseOffset(p.data)
		m.records = append(m.records, modelRecord{base, base + uint64(record.MessageCount(p.data)), p.of, isMarker})
	}
	switch q := p.request.(type) {
	case *Marker:
		p.of.marked = true
		for key, held := range m.prepared {
			if held.Grant.Number != marker.Number {
				continue
			}
			if delete(m.prepared, key); marker.Commit {
				m.offsets[key] = held.Offset.Offset
			}
		}
	case *Prepare:
		o := q.Offset
		if held := m.prepared[o.Key]; held != nil && held.Grant.Number != q.Grant.Number || m.offset(o.Key) != o.Expected {
			return cmd.ErrOffsetConflict
		} else if o.Offset >= m.ends.Next {
			return wire.ErrInvalidOffset
		}
		m.prepared[o.Key] = q
	case *Cut:
		if m.keep = max(m.keep, q.Value); q.Kind == PurgeAll {
			m.records, m.keep, m.generation, m.purgedAt, m.ends = nil, 0, q.Value, m.primary.index+1, Ends{}
			clear(m.offsets)
			clear(m.prepared)
		}
	}
	return 0
}

func (m *transactionModel) expected() (ends Ends, aborts []txn.Abort) {
	if n := len(m.records); n > 0 {
		ends.Next = m.records[n-1].next
	}
	ends.Stable = ends.Next
	first := map[*modelTransaction]uint64{}
	for _, r := range m.records {
		base, begun := first[r.of]
		switch {
		case r.marker:
			if delete(first, r.of); begun && !r.of.commit && r.base >= m.keep {
				aborts = append(aborts, abortOf(r.of.producer.ID, base, r.base))
			}
			continue
		case r.of == nil, r.of.marked && r.of.commit:
			ends.Readable = r.next
		case !r.of.marked:
			ends.Stable = min(ends.Stable, r.base)
		}
		if !begun {
			first[r.of] = r.base
		}
	}
	slices.SortFunc(aborts, func(a, b txn.Abort) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return Ends{ends.Next, max(m.keep, ends.Stable), max(m.keep, min(ends.Stable, ends.Readable))}, aborts
}

func (m *transactionModel) check() {
	ends, aborts := m.expected()
	if ends.Stable < m.ends.Stable || ends.Readable < m.ends.Readable {
		m.t.Fatalf("the ends fall from %+v to %+v", m.ends, ends)
	}
	m.ends = ends
	for _, r := range []*rig{m.primary, m.follower} {
		expectEnds(m.t, r.p, ends)
		expectAborts(m.t, r.p, 0, maxOffset, aborts...)
		r.expectOffset(0, m.offset(0))
		r.expectOffset(1, m.offset(1))
	}
	if !bytes.Equal(m.primary.p.Checkpoint(nil), m.follower.p.Checkpoint(nil)) {
		m.t.Fatal("the replicas differ")
	}
}

// finish ends all transactions, after which nothing may be open or in flight.
func (m *transactionModel) finish() {
	for _, x := range m.current {
		for x != nil && !x.completed {
			m.decide(x)
			m.commit(len(m.pending))
		}
	}
	m.commit(len(m.pending))
	p := m.primary.p
	if open := p.OpenTransactions(); open != nil || m.ends.Stable != m.ends.Next || len(p.transactionAdmission().inflight) != 0 {
		m.t.Fatalf("open %+v, ends %+v, in flight %+v", open, m.ends, p.admission.inflight)
	}
}
