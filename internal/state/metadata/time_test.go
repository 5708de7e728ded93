package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestEntryTimeStepsBackAfterAWrongClock(t *testing.T) {
	t.Parallel()
	const now, minute, ahead = 1 << 51, 60_000_000, 1 << 52
	r, _ := newRig(t, Config{})
	at := func(proposed, want uint64) {
		t.Helper()
		r.now = proposed - 10 // do adds that
		if res := r.do(&Command{Operation: OpReserveProducerIDs}); res.Err != nil || res.Timestamp != want {
			t.Fatalf("proposed at %d: entry time %d, want %d; %v", proposed, res.Timestamp, want, wire.StatusOf(res.Err))
		}
	}
	r.raise(v11TimeSteps.Version() - 1)
	at(ahead, ahead)
	at(now, ahead)
	r.raise(v11TimeSteps.Version())
	at(ahead, ahead)
	at(now, now)
	at(now-minute, now)
	if next := r.m.Catalog().NextProducerID(); next < ahead {
		t.Errorf("producer ids went back to %d", next)
	}
	r.checkRestorable()
}
