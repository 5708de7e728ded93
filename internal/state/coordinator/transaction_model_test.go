package coordinator

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

// model sends random requests, also from zombies, over a log that delays and drops records and loses their outcomes. It checks only
// what clients and participants can see.
type model struct {
	*rig
	random *rand.Rand

	log        []proposal // proposed and not yet applied
	undone     []txn.Number
	unanswered int

	producers    map[string][]txn.Producer // all that each id's clients have been given
	transactions map[txn.Number]*modelTransaction
	latest       map[string]txn.Number
}

type proposal struct {
	entry    record.Entry
	requests []replica.Request
}

type modelTransaction struct {
	producer  txn.Producer
	granted   []txn.Participant
	marker    *txn.Marker
	delivered bool
}

func (m *model) transaction(n txn.Number) *modelTransaction {
	if m.transactions[n] == nil {
		m.transactions[n] = &modelTransaction{producer: txn.NoProducer}
	}
	return m.transactions[n]
}

// expect returns a reply function that must be called exactly once, and that passes a success to check.
func expect[T any](m *model, check func(T)) func(T, error) {
	m.unanswered++
	_, once := await[T](m.t)
	return func(value T, err error) {
		m.unanswered--
		if once(value, err); err == nil {
			check(value)
		}
	}
}

func (m *model) request(l *Leader) {
	id, p := fmt.Sprint("t", m.random.IntN(3)), txn.NoProducer
	if given := m.producers[id]; len(given) > 0 {
		p = given[max(0, len(given)-1-m.random.IntN(12)/10)]
	}
	remember := func(next txn.Producer) {
		if next.Epoch > lastEpoch {
			m.t.Errorf("%s was given %v", id, next)
		}
		if !slices.Contains(m.producers[id], next) {
			m.producers[id] = append(m.producers[id], next)
		}
	}
	switch op := m.random.IntN(20); {
	case op < 1:
		l.InitProducer(alice, InitRequest{id, 5 * time.Second, txn.NoProducer, m.fresh()}, expect(m, func(next txn.Producer) {
			if slices.Contains(m.producers[id], next) {
				m.t.Errorf("a new instance of %s shares %v", id, next)
			}
			remember(next)
		}))
	case op < 3:
		l.InitProducer(alice, InitRequest{id, 5 * time.Second, p, m.fresh()}, expect(m, remember))
	case op < 4:
		done := expect(m, func(bool) {})
		l.AbortTransaction(alice, id, 0, func(err error) { done(true, err) })
	case op < 14:
		participant := txn.Participant{Partition: m.random.Uint32N(4), Created: m.random.Uint64N(2)}
		request := txn.GrantRequest{ID: id, Producer: p, Participants: []txn.Participant{participant}, Add: op < 12}
		l.Grant(alice, request, expect(m, func(n txn.Number) { m.granted(id, p, n, participant) }))
	default:
		request := EndRequest{id, p, m.random.IntN(3) > 0, m.random.IntN(2) == 0, m.fresh(), true, 0}
		l.EndTransaction(alice, request, expect(m, func(next txn.Producer) {
			remember(next)
			m.ended(l, request)
		}))
	}
}

func (m *model) granted(id string, p txn.Producer, n txn.Number, participant txn.Participant) {
	t, before := m.transaction(n), m.transactions[m.latest[id]]
	switch {
	case t.marker != nil, n < m.latest[id]:
		m.t.Errorf("%s got a grant of the decided transaction %x", id, n)
	case t.producer != txn.NoProducer && t.producer != p:
		m.t.Errorf("%v and %v share the transaction %x", p, t.producer, n)
	case before != nil && before != t && !before.delivered:
		m.t.Errorf("%s began %x before the markers of %x", id, n, m.latest[id])
	}
	t.producer, t.granted, m.latest[id] = p, append(t.granted, participant), n
}

// ended checks that an acknowledged commit is the outcome of the producer's last transaction.
func (m *model) ended(l *Leader, r EndRequest) {
	n := m.latest[r.ID]
	if t := m.transactions[n]; t == nil || t.producer != r.Producer {
		return
	}
	// Forgotten: a grant without a reply has begun a later transaction. An abort that raises the epoch may concern an empty one.
	if o := l.Outcome(n); o == txn.Undecided || r.Commit && o == txn.Aborted || !r.Commit && !r.RaiseEpoch && o == txn.Committed {
		m.t.Errorf("%+v was acknowledged, but %x has the outcome %d", r, n, o)
	}
}

func (m *model) collectMarkers() {
	for _, d := range m.leader.Markers() {
		t := m.transaction(d.Marker.Number)
		if t.marker != nil && *t.marker != d.Marker || slices.Contains(m.undone, d.Marker.Number) {
			m.t.Errorf("marker %+v after %+v", d.Marker, t.marker)
		}
		if missing(d.Participants, t.granted) != nil || t.granted != nil && d.Marker.Producer.ID != t.producer.ID {
			m.t.Errorf("markers %+v for the grants %+v", d, t)
		}
		t.marker, m.undone = &d.Marker, append(m.undone, d.Marker.Number)
	}
}

func (m *model) deliver(i int) {
	n := m.undone[i]
	m.undone, m.transactions[n].delivered = slices.Delete(m.undone, i, i+1), true
	m.do(func(l *Leader) { l.MarkersApplied(n) })
}

func (m *model) propose(faults bool) {
	for _, w := range m.leader.Writes() {
		if faults && m.random.IntN(30) == 0 {
			w.Fail(replica.ErrNotAdmitted)
		} else if data := m.leader.Admit(w); data != nil {
			m.log = append(m.log, proposal{record.Entry{Data: data}, []replica.Request{w}})
		}
	}
}

func (m *model) apply(count int) {
	for _, p := range m.log[:count] {
		m.want(errors.Join(m.leader.Apply(p.entry, p.requests), m.follower.Apply(p.entry, nil)), nil)
	}
	m.log = m.log[count:]
}

func (m *model) loseOutcomes() {
	for i, p := range m.log {
		for _, w := range p.requests {
			w.Fail(replica.ErrOutcomeUnknown)
		}
		m.log[i].requests = nil
	}
}

// elect starts a term with a prefix of the uncommitted records, on the same replica or on one that is restored from a checkpoint.
func (m *model) elect() {
	m.want(m.leader.Lead(1, false), nil)
	m.loseOutcomes()
	m.apply(m.random.IntN(len(m.log) + 1))
	m.log, m.undone = nil, nil
	checkpoint := m.leader.Checkpoint(nil)
	restored := newMachine()
	m.want(restored.Restore(nil, checkpoint, 0), nil)
	if !bytes.Equal(checkpoint, m.follower.Checkpoint(nil)) || !reflect.DeepEqual(restored.state, m.follower.state) {
		m.t.Errorf("the replicas differ")
	}
	if m.random.IntN(2) == 0 {
		m.leader = restored
	}
	m.want(m.leader.Lead(2, true), nil)
}

func (m *model) step() {
	switch op := m.random.IntN(200); {
	case op < 70:
		m.do(m.request)
	case op < 110:
		m.propose(true)
	case op < 160:
		m.apply(m.random.IntN(len(m.log) + 1))
	case op < 185 && len(m.undone) > 0:
		m.deliver(m.random.IntN(len(m.undone)))
	case op < 185:
	case op < 195:
		m.now += time.Duration(m.random.Int64N(int64(2 * time.Second)))
		m.tick()
	case op < 197:
		m.loseOutcomes()
	case op < 198:
		m.elect()
	case len(m.log) == 0 && m.leader.leader != nil && len(m.leader.leader.outbox) == 0:
		m.skipEpochs()
	}
	m.collectMarkers()
}

// skipEpochs moves an idle id close to its last epoch.
func (m *model) skipEpochs() {
	id := fmt.Sprint("t", m.random.IntN(3))
	if t := m.leader.state.transactions.byID[id]; t != nil && !t.phase.Open() && t.producer.Epoch < lastEpoch-2 {
		t.producer.Epoch = lastEpoch - 2
		m.follower.state.transactions.byID[id].producer, m.producers[id] = t.producer, append(m.producers[id], t.producer)
	}
}

func TestRandomTransactions(t *testing.T) {
	seed, commits := testseed.Get(t), 0
	for run := range uint64(100) {
		m := &model{rig: newRig(t), random: rand.New(rand.NewPCG(seed, run)), producers: map[string][]txn.Producer{},
			transactions: map[txn.Number]*modelTransaction{}, latest: map[string]txn.Number{}}
		for i := 0; i < 3000 && !t.Failed(); i++ {
			m.step()
		}
		for range 200 { // without faults, everything ends by itself
			m.now += MaxHold / 10
			m.tick()
			m.propose(false)
			m.apply(len(m.log))
			for m.collectMarkers(); len(m.undone) > 0; {
				m.deliver(0)
			}
		}
		for n, transaction := range m.transactions {
			if !transaction.delivered {
				t.Errorf("transaction %x hangs", n)
			} else if transaction.marker.Commit {
				commits++
			}
		}
		l := m.leader.leader
		if m.tick() || m.unanswered+l.heldBytes+l.reserved+l.unfinished+len(l.changing)+len(l.state.transactions.open) != 0 {
			t.Errorf("%d requests are unanswered; the leader has %+v", m.unanswered, l.transactionTerm)
		}
		if m.elect(); t.Failed() {
			t.Fatalf("in run %d", run)
		}
	}
	if commits < 1000 {
		t.Errorf("only %d transactions were committed", commits)
	}
}
