package compaction

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

const year = 365 * 24 * time.Hour

// sendAfterStep steps the clock, and appends a key with the new time.
func (r *rig) sendAfterStep(step time.Duration, key string) (timestamp uint64) {
	r.clock.Jump(step)
	if data, _ := r.p.Preface(&partition.Send{}); data != nil {
		e := record.Entry{Index: r.log.LastIndex() + 1, Term: r.term, Data: data}
		must(0, must(r.log.Append([]record.Entry{e})).Do())
		must(0, r.p.Apply(e, nil))
		r.log.Applied(e.Index)
	}
	r.send(key, "v")
	return r.clock.Now()
}

func (r *rig) wantFrom(timestamp uint64, want ...uint64) {
	r.t.Helper()
	if got := r.poll(wire.FromTimestamp(timestamp), 10, 1<<20); !slices.Equal(got, want) {
		r.t.Errorf("offsets %v from timestamp %d, want %v", got, timestamp, want)
	}
}

func TestKeyFromTheFutureDoesNotStopExpiry(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.sendAfterStep(year, "future")
	r.sendAfterStep(-year, "stale")
	r.updateBeyondExpiry("hot")
	r.want(r.history[4:])
}

func TestSearchByTimeSkipsACompactedKeyFromTheFuture(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	future := r.sendAfterStep(year, "future")
	a, b, c := r.sendAfterStep(-year, "a"), r.sendAfterStep(time.Second, "b"), r.sendAfterStep(time.Second, "c")
	for range 2 {
		r.wantFrom(a, 0, 1, 2, 3)
		r.wantFrom(b, 2, 3)
		r.wantFrom(c, 3)
		r.wantFrom(c + 1)
		r.wantFrom(future, 0, 1, 2, 3)
		r.pass()
	}
}

func TestSearchByTimeFindsKeysBeforeThoseFromThePast(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.sendAfterStep(year, "a")
	b := r.sendAfterStep(time.Second, "b")
	r.sendAfterStep(-time.Hour, "past")
	r.sendAfterStep(-time.Hour, "further")
	r.clock.Jump(2 * time.Hour)
	r.pass()
	r.wantFrom(b, 1, 2, 3)
}
