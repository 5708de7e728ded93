package partition

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// crowd lets new producers write one batch each. Without upgraded, the log is that of a release without the preface.
func (r *rig) crowd(protocol record.Protocol, firstID, count uint64, upgraded bool) {
	r.t.Helper()
	r.p.cfg.Keys = nil
	for id := firstID; id < firstID+count; id++ {
		s := sequencedSend(protocol, id, 0, 0, 1)
		if preface, _ := r.p.Preface(s); preface != nil && upgraded {
			r.apply(preface)
		}
		r.expect(s, 0)
	}
}

func (r *rig) wantProducers(protocol record.Protocol, want int) {
	r.t.Helper()
	if got := len(r.p.state.table(protocol).rows); got != want {
		r.t.Fatalf("the table has %d producers, want %d", got, want)
	}
}

func TestRetryIsRecognizedAmongManyProducers(t *testing.T) {
	eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
		r.crowd(protocol, 1, MaxProducers+100, true)
		r.failOver()
		r.clock.Advance(14 * time.Minute)
		r.tick()
		r.crowd(protocol, 10_000, 1, false) // the log decides, not the node's catalog
		if !r.commit(sequencedSend(protocol, 1, 0, 0, 1)).Duplicate {
			t.Error("the retry was appended")
		}
		r.clock.Advance(2 * time.Minute)
		r.tick()
		r.wantProducers(protocol, MaxProducers)
	})
}

func TestProducerWithAnOpenTransactionIsNeverEvicted(t *testing.T) {
	testrace.SkipSequential(t)
	r := newRig(t, Config{})
	g := grantTo(r.p, 1, 0, 16)
	r.expect(sendUnder(g, 0, 1), 0)
	r.clock.Advance(time.Hour)
	r.crowd(record.Kafka, 2, maxRetainedProducers+100, true)
	r.failOver()
	r.wantProducers(record.Kafka, maxRetainedProducers)
	if !r.commit(sendUnder(g, 0, 1)).Duplicate {
		t.Error("the retry was appended")
	}
}

func TestProducerTableKeepsItsSizeBeforeTheUpgrade(t *testing.T) {
	r := newRig(t, Config{})
	r.crowd(record.Kafka, 1, MaxProducers+100, false)
	r.wantProducers(record.Kafka, MaxProducers)
}

func TestProducerWithAnOpenTransactionDoesNotExpire(t *testing.T) {
	r := newRig(t, Config{})
	r.crowd(record.Kafka, 2, 1, true)
	r.clock.Advance(time.Hour)
	g := grantTo(r.p, 1, 0, 16)
	r.expect(sendUnder(g, 0, 1), 0)
	r.clock.Advance(48 * time.Hour)
	r.tick()
	r.wantProducers(record.Kafka, 1)
	if !r.commit(sendUnder(g, 0, 1)).Duplicate {
		t.Error("the retry was appended")
	}
}

// steppedClock has been stepped forward by a day, which does not advance its cutoffs.
type steppedClock struct{ clock.Clock }

func (c steppedClock) Now() uint64 { return c.Clock.Now() + uint64((24 * time.Hour).Microseconds()) }

func TestClockStepEvictsNoProducer(t *testing.T) {
	r := newRig(t, Config{})
	r.crowd(record.Kafka, 1, MaxProducers, true)
	r.clock.Advance(retryGrace)
	r.p.cfg.Clock = steppedClock{r.clock}
	r.crowd(record.Kafka, 10_000, 1, true)
	r.tick()
	if !r.commit(sequencedSend(record.Kafka, 1, 0, 0, 1)).Duplicate {
		t.Error("the retry was appended")
	}
}
