package client

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// laneModel drives a laneCore against a model of a server, one random event at a
// time and with a clock of its own: frames and replies travel, links break,
// answers of every kind come, time passes, callers give up, producers decide about
// writes of unknown outcome. The server remembers what it executed and bars a link
// after a refusal.
type laneModel struct {
	t    *testing.T
	rnd  *rand.Rand
	core laneCore
	now  time.Time

	link    *link
	ident   *identity
	inLine  *write   // waits for room on the link
	frames  []*write // written, not executed; all of the current link
	answers []*write // executed or refused; the reply is under way
	barred  bool

	log  []int
	done map[uint64]int // request id → what it appended

	writes    []*modelWrite
	producers []*Producer // whose writes there are; nil decides about nothing
	trace     []string
	lossy     bool
}

type modelWrite struct {
	write
	n         int
	by        *Producer
	err       error
	tolds     int
	freed     int
	asked     []*waiter // of every Resolve
	abandoned bool
	lateErr   error // of a retry by the lane
}

func (m *modelWrite) told(_ *write, o outcome) {
	m.err = o.err
	m.tolds++
}

func (m *modelWrite) released(*write) { m.freed++ }

func newLaneModel(t *testing.T, seed uint64) *laneModel {
	m := &laneModel{
		t: t, rnd: rand.New(rand.NewPCG(seed, 7)), now: time.Unix(1000, 0), ident: newIdentity(), done: map[uint64]int{}, lossy: true,
	}
	m.core.sends, m.core.window = true, 1+m.rnd.IntN(16)
	m.producers = []*Producer{nil, {}, {}}[:1+seed%3]
	m.connect()
	return m
}

func (m *laneModel) connect() {
	m.link = &link{ident: m.ident, caps: capabilities{whippet: true, barrier: true, maxInFlight: 16}}
	m.barred = false
}

func (m *laneModel) say(format string, args ...any) {
	m.trace = append(m.trace, fmt.Sprintf(format, args...))
}

func (m *laneModel) fail(format string, args ...any) {
	m.t.Helper()
	for _, s := range m.trace[max(0, len(m.trace)-60):] {
		m.t.Log(s)
	}
	m.t.Fatalf(format, args...)
}

func (m *laneModel) apply(fx *effects) {
	for _, w := range fx.told {
		w.who.told(w.write, w.outcome)
	}
	for _, n := range fx.notices {
		if i, _ := n.topic.topic.Number(); n.level == slog.LevelWarn {
			m.writes[i].lateErr = n.err
		}
	}
	for _, w := range fx.released {
		w.owner.released(w)
	}
	if fx.renew != nil && fx.renew == m.link {
		m.cut()
	}
	seen := len(m.producers) > 2 // then what one has sent again may overtake the other's
	for _, w := range m.core.list {
		if w.inFlight && seen && len(m.producers) < 3 && !m.core.drain {
			m.fail("the writes in flight are no prefix of the lane")
		}
		seen = seen || !w.inFlight && !w.undecided()
	}
}

// cut breaks the link: what was not executed is lost, what was executed may have
// been and its reply is lost.
func (m *laneModel) cut() {
	m.room(false)
	lost := append(slices.Clone(m.answers), m.frames...)
	written := len(m.answers) + m.rnd.IntN(len(m.frames)+1)
	m.say("cut with %d executed and %d on the way", len(m.answers), len(m.frames))
	m.answers, m.frames = nil, nil
	for i, w := range lost {
		var fx effects
		w.call.err = errNoReply
		w.wrote = wroteNothing
		if i < written {
			w.wrote = wroteAll
		}
		m.core.answered(w, m.now, &fx)
		m.apply(&fx)
	}
	m.connect()
}

// room ends the wait of a write for room on the link, which takes it or not.
func (m *laneModel) room(taken bool) {
	w := m.inLine
	if m.inLine = nil; w == nil {
		return
	}
	if !taken {
		var fx effects
		m.core.notTaken(w, &fx)
		m.apply(&fx)
		return
	}
	if w.id == 0 {
		w.id = m.ident.take()
	}
	m.say("write %d as request %d (ambiguous %v)", w.owner.(*modelWrite).n, w.id, w.ambiguous)
	m.frames = append(m.frames, w)
}

// drive carries out what the core wants until it waits.
func (m *laneModel) drive() {
	for range 1000 {
		if m.inLine != nil {
			return
		}
		var fx effects
		m.core.retry(m.now, &fx)
		m.core.expire(m.now, m.withdraw, &fx)
		s := m.core.next(m.now, m.link, &fx)
		if s.kind == stepSend {
			m.allowed(s.write)
			m.core.sending(s.write, m.link, m.now)
		}
		m.apply(&fx)
		switch s.kind {
		case stepIdle, stepWait:
			return
		case stepLift:
			m.say("lift")
			m.barred = false
			m.core.lifted(m.link, true, m.now)
		case stepSend:
			m.inLine = s.write
			if !m.lossy || m.rnd.IntN(10) > 0 {
				m.room(true)
			}
		}
	}
	m.fail("the lane spins")
}

// allowed: nothing new is written behind a write that somebody has to decide about,
// and nothing old of the same producer.
func (m *laneModel) allowed(w *write) {
	for _, o := range m.core.list[:slices.Index(m.core.list, w)] {
		if o.undecided() && (w.again == nil || w.on == nil || o.decider == w.decider) {
			m.fail("%d is written behind %d, which is undecided", w.owner.(*modelWrite).n, o.owner.(*modelWrite).n)
		}
	}
}

// resolve has a producer ask about its writes, until it does not want to know more.
func (m *laneModel) resolve(p *Producer) {
	m.core.resolve(p, m.now, m.now.Add(time.Duration(1+m.rnd.IntN(20))*time.Second))
	for _, w := range m.writes {
		if w.again != nil && !slices.Contains(w.asked, w.again) {
			w.asked = append(w.asked, w.again)
			m.say("resolve %d", w.n)
		}
	}
}

func (m *laneModel) abandon(p *Producer) {
	for _, w := range m.writes {
		w.abandoned = w.abandoned || w.by == p && w.isTold && w.freed == 0
	}
	var fx effects
	m.core.abandon(p, &fx)
	m.say("abandon")
	m.apply(&fx)
}

// withdraw takes a frame back that the link has not written.
func (m *laneModel) withdraw(w *write) bool {
	if w == m.inLine {
		m.inLine = nil
		return true
	}
	i := slices.Index(m.frames, w)
	if i < 0 || i < len(m.frames)-1 || m.inLine != nil || m.rnd.IntN(2) == 0 {
		return false
	}
	m.frames = m.frames[:i]
	m.say("withdraw %d", w.owner.(*modelWrite).n)
	return true
}

// execute has the server take the oldest frame.
func (m *laneModel) execute() {
	w := m.frames[0]
	m.frames = m.frames[1:]
	n := w.owner.(*modelWrite).n
	run := func() {
		if old, again := m.done[w.id]; again {
			if old != n {
				m.fail("request id %d used for %d and %d", w.id, old, n)
			}
			return
		}
		m.done[w.id] = n
		m.log = append(m.log, n)
	}
	code := wire.ErrorCode(0)
	switch k := m.rnd.IntN(20); {
	case m.barred:
		code = wire.ErrTransientNotAccepted
	case !m.lossy || k < 13:
		run()
	case k == 13, k == 14:
		code = wire.ErrTransientNotAccepted
	case k == 15:
		code = wire.ErrTransientNotCommitted
		run()
	case k == 16:
		code = wire.ErrTransientNotCommitted
	case k == 17:
		code = wire.ErrUnauthenticated
	case k == 18:
		code = wire.ErrRequestAlreadyApplied
		run()
	default:
		code = wire.ErrPartitionNotFound
	}
	if code != 0 {
		m.barred = true
	}
	m.say("server answers %d with %d", n, code)
	w.reply = wire.ReplyHeader{Operation: wire.OpSendMessages, Status: code}
	w.call.err, w.body, w.wrote = nil, nil, wroteAll
	m.answers = append(m.answers, w)
}

func (m *laneModel) event() {
	if m.inLine != nil && m.rnd.IntN(3) == 0 {
		m.room(!m.lossy || m.rnd.IntN(4) > 0)
	}
	switch k := m.rnd.IntN(100); {
	case k < 25 && len(m.writes) < 60:
		w := &modelWrite{n: len(m.writes)}
		w.owner, w.name, w.op, w.start = w, "send", wire.OpSendMessages, m.now
		w.deadline = m.now.Add(time.Duration(1+m.rnd.IntN(60)) * time.Second)
		w.by = m.producers[m.rnd.IntN(len(m.producers))]
		w.decider, w.topic.topic = w.by, wire.ID(uint32(w.n)) // the topic identifies it in notices
		m.writes = append(m.writes, w)
		m.core.push(&w.write)
		m.say("push %d", w.n)
	case k < 60 && len(m.frames) > 0:
		m.execute()
	case k < 90 && len(m.answers) > 0:
		w := m.answers[0]
		m.answers = m.answers[1:]
		var fx effects
		m.core.answered(w, m.now, &fx)
		m.apply(&fx)
	case k < 93 && m.lossy:
		m.cut()
	case k < 95 && m.lossy && len(m.writes) > 0:
		w := m.writes[m.rnd.IntN(len(m.writes))]
		if !w.isTold {
			var fx effects
			w.err = m.core.cancel(&w.write, errNoReply, m.withdraw, &fx)
			w.tolds++
			m.say("cancel %d: %v", w.n, w.err)
			m.apply(&fx)
		}
	case k < 97:
		if p := m.producers[m.rnd.IntN(len(m.producers))]; p != nil {
			m.decide(p)
		}
	case k == 97 && m.lossy && m.rnd.IntN(4) == 0:
		var fx effects
		m.core.abort(errNoReply, &fx)
		m.say("abort")
		m.apply(&fx)
	default:
		m.now = m.now.Add(time.Duration(m.rnd.IntN(3000)) * time.Millisecond)
	}
	m.drive()
}

func (m *laneModel) decide(p *Producer) {
	var fx effects
	m.core.unresolve(p, &fx)
	m.apply(&fx)
	if m.lossy && m.rnd.IntN(4) == 0 {
		m.abandon(p)
	} else {
		m.resolve(p)
	}
}

// check: one outcome each, and outcomes that tell the truth about the log, which
// has every write at most once and those of a producer in the order of the calls.
func (m *laneModel) check() {
	for _, p := range m.producers {
		if own := slices.DeleteFunc(slices.Clone(m.log), func(n int) bool { return m.writes[n].by != p }); !slices.IsSorted(own) {
			m.fail("log %v, of one producer %v", m.log, own)
		}
	}
	slices.Sort(m.log)
	if len(slices.Compact(slices.Clone(m.log))) != len(m.log) {
		m.fail("log %v", m.log)
	}
	for _, w := range m.writes {
		_, there := slices.BinarySearch(m.log, w.n)
		if w.tolds != 1 || w.freed != 1 {
			m.fail("write %d was told %d times and released %d times", w.n, w.tolds, w.freed)
		}
		m.truth(w, w.err, there)
		known := !errors.Is(w.err, ErrOutcomeUnknown)
		for _, a := range w.asked {
			if a.result.err == nil && !there {
				m.fail("write %d is not in the log, and Resolve was not told", w.n)
			}
			m.truth(w, a.result.err, there)
			known = known || !errors.Is(a.result.err, ErrOutcomeUnknown)
		}
		if w.by != nil && w.lateErr != nil {
			m.truth(w, w.lateErr, there)
			known = w.by.doubts.unwritten != nil
		}
		if !known && !there && w.by != nil && !w.abandoned {
			m.fail("write %d is not in the log, and its producer never heard of it", w.n)
		}
	}
	if len(m.core.list) != 0 || m.core.inFlight != 0 {
		m.fail("the lane is not empty: %d, %d in flight", len(m.core.list), m.core.inFlight)
	}
}

func (m *laneModel) truth(w *modelWrite, err error, there bool) {
	switch {
	case err == nil && !there:
		m.fail("write %d was confirmed and is not in the log", w.n)
	case err != nil && there && !errors.Is(err, ErrOutcomeUnknown):
		m.fail("write %d is in the log, but: %v", w.n, err)
	}
}

func TestLaneModel(t *testing.T) {
	seeds := uint64(400)
	if testing.Short() {
		seeds = 50
	}
	for seed := range seeds {
		m := newLaneModel(t, seed)
		m.say("seed %d", seed)
		for range 300 {
			m.event()
		}
		m.lossy = false
		for range 100_000 {
			if len(m.core.list) == 0 {
				break
			}
			m.event()
		}
		m.check()
	}
}

// TestLaneWant: what is undecided wants no link. Else an old reason to give up would
// meet all that comes behind it.
func TestLaneWant(t *testing.T) {
	now := time.Unix(1000, 0)
	decided := func(p *Producer, start int) *write {
		return &write{
			call: call{deadline: now.Add(time.Duration(start+5) * time.Second)}, start: now.Add(time.Duration(start) * time.Second),
			decider: p, isTold: p != nil,
		}
	}
	var k laneCore
	k.push(decided(new(Producer), 0))
	if w := k.want(); w != (want{}) || k.resting() {
		t.Errorf("between two rounds: %+v", w)
	}
	k.list[0].markStuck(errTooOld, new(effects))
	if w := k.want(); w != (want{}) || !k.resting() {
		t.Errorf("stuck: %+v", w)
	}
	k.push(decided(nil, 10))
	k.push(decided(new(Producer), 1))
	if w := k.want(); w.since != now.Add(10*time.Second) || w.deadline != now.Add(15*time.Second) || k.resting() {
		t.Errorf("a new one: %+v", w)
	}
}

// TestLaneWindow: several in flight only where the server keeps the order.
func TestLaneWindow(t *testing.T) {
	pipelining := &link{caps: capabilities{whippet: true, barrier: true, maxInFlight: 4}}
	for _, tt := range []struct {
		name string
		core laneCore
		link *link
		want int
	}{
		{"server's bound", laneCore{sends: true, window: 8}, pipelining, 4},
		{"own bound", laneCore{sends: true, window: 2}, pipelining, 2},
		{"never more than a quarter of what is remembered", laneCore{sends: true, window: 100}, &link{caps: capabilities{barrier: true}}, 16},
		{"no barrier", laneCore{sends: true, window: 8}, &link{}, 1},
		{"metadata and offsets", laneCore{window: 8}, pipelining, 1},
	} {
		if got := tt.core.limit(tt.link); got != tt.want {
			t.Errorf("%s: %d, want %d", tt.name, got, tt.want)
		}
	}
}
