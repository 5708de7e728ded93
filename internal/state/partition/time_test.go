package partition

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

const year = 365 * 24 * time.Hour

// sendPrefaced sends one message as the host does, and returns its timestamp.
func (s *shelf) sendPrefaced(client uint64) uint64 {
	s.t.Helper()
	r := &Send{Client: wire.U128{Lo: client}, Request: 1, Batch: offsetBatch(s.p.admitNext, 1, 10)}
	if data, _ := s.p.Preface(r); data != nil {
		s.applyEntry(s.place(data, nil), nil)
	}
	if s.run(r); r.Err != nil {
		s.t.Fatal(r.Err)
	}
	return r.Timestamp
}

// afterFutureMessage has a message and a committed offset from a year ahead.
func afterFutureMessage(t *testing.T) *shelf {
	s := newShelf(t, 1<<20)
	s.clock.Jump(year)
	s.sendPrefaced(1)
	store := appendCommands(nil, s.clock.Now(), 1, []command{{op: opStore, target: offsetKey{wire.ConsumerSingle, 1}}})
	s.applyEntry(s.place(record.AppendControl(nil, record.KindCommands, store), nil), nil)
	s.clock.Jump(-year)
	return s
}

func (s *shelf) wantOffsetAt(at, want uint64) {
	s.t.Helper()
	if got, err := s.p.OffsetAtTime(at); got != want || err != nil {
		s.t.Errorf("offset %d at %d, want %d; %v", got, at, want, err)
	}
}

func TestEntryTimeStepsBack(t *testing.T) {
	s := afterFutureMessage(t)
	var stamps []uint64
	for client := range uint64(3) {
		s.clock.Advance(time.Second)
		if stamps = append(stamps, s.sendPrefaced(2+client)); stamps[client] != s.clock.Now() {
			t.Fatalf("timestamp %d at %d", stamps[client], s.clock.Now())
		}
	}
	if segments := len(s.log.Segments()); segments != 2 {
		t.Errorf("%d segments", segments)
	}
	search := func() {
		t.Helper()
		s.wantOffsetAt(stamps[0], 0) // the first message may have been appended just before the second
		s.wantOffsetAt(stamps[1], 2)
		s.wantOffsetAt(stamps[2], 3)
		s.wantOffsetAt(stamps[2]+1, 4)
		s.wantOffsetAt(rigStart+uint64(year.Microseconds()), 0)
	}
	search()
	s.open(s.p.Checkpoint(nil), s.index)
	search()
	if err := s.p.Lead(1, true); err != nil {
		t.Fatal(err)
	}

	r := Retention{Expiry: day, Abandoned: day}
	if steps := s.due(r); steps != nil {
		t.Errorf("before the expiry: %v", steps)
	}
	s.clock.Advance(25 * time.Hour)
	if s.due(r); s.p.Stats().Messages != 0 {
		t.Errorf("after the expiry: %+v", s.p.Stats())
	}
	if ids := s.p.dedup.idleRows(nil, s.clock.Now(), 10); len(ids) != 4 {
		t.Errorf("%d of 4 clients are idle", len(ids))
	}
}

// distrusted is a clock that its peers have outvoted.
type distrusted struct{ clock.Clock }

func (distrusted) Cutoff(uint64) uint64 { return 0 }
func (distrusted) Status() clock.Status { return clock.Status{Outvoted: true} }

func TestEntryTimeStaysWithoutGoodReason(t *testing.T) {
	for name, change := range map[string]func(*shelf){
		"outvoted clock":   func(s *shelf) { s.p.cfg.Clock = distrusted{s.clock} },
		"small difference": func(s *shelf) { s.clock.Jump(year - clock.Tolerance) },
	} {
		s := afterFutureMessage(t)
		if change(s); s.sendPrefaced(2) != rigStart+uint64(year.Microseconds()) || len(s.log.Segments()) != 1 {
			t.Errorf("%s: entry time has stepped back", name)
		}
	}
}

func TestDroppedStepIsProposedAgain(t *testing.T) {
	s := afterFutureMessage(t)
	r := &Send{Batch: offsetBatch(1, 1, 10)}
	step, _ := s.p.Preface(r)
	s.p.Admit(r)
	s.p.Rejected([]replica.Request{r})
	if again, _ := s.p.Preface(r); step == nil || !slices.Equal(step, again) {
		t.Errorf("first % x, then % x", step, again)
	}
}

func TestOutvotedClockExpiresNothing(t *testing.T) {
	s := newShelf(t, 1<<20)
	s.sendPrefaced(1)
	s.p.cfg.Clock = distrusted{s.clock}
	s.clock.Jump(year)
	if steps, records := s.due(Retention{Expiry: day}), s.p.Tick(0); steps != nil || records != nil {
		t.Errorf("cuts %v, %d records", steps, len(records))
	}
}

func TestNewPrimaryWithALaterClockRecognizesARetry(t *testing.T) {
	r := newRig(t, Config{})
	client := identity{wire.U128{Lo: 1}, 1}
	r.send(client, 1, 1)
	r.clock.Jump(year)
	if err := r.p.Lead(2, true); err != nil {
		t.Fatal(err)
	}
	if r.tick(); !r.send(client, 1, 1).Duplicate {
		t.Error("the retry was appended")
	}
	if r.clock.Advance(retryGrace); r.tick() != 1 || len(r.p.dedup.rows) != 0 {
		t.Error("the idle client is not forgotten")
	}
}
