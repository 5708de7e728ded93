package mirror

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
)

// maxForwardedProducers bounds the producers that a partition remembers. One that is forgotten retries once.
const maxForwardedProducers = 4096

// span is a range of offsets.
type span struct{ first, next uint64 }

func (s span) contains(other span) bool { return s.first <= other.first && other.next <= s.next }

// writers tracks who writes to a partition at the source. A promotion would strand the records of a producer that still writes there.
type writers struct {
	quietSince time.Time // all later records were forwarded by this cluster
	direct     bool      // a record of that time was not; otherwise nothing earlier is known

	inFlight bool   // a forwarded batch awaits the source's reply
	early    []span // at most one batch that was fetched meanwhile, and may be that one
	expected []span // forwarded batches that have not been fetched, in order

	problem   string             // with the last forwarded batch: writeDenied, writeThrottled or none
	producers map[int64]struct{} // the idempotent producers of which the source has accepted a batch
}

// fetched attributes a batch that was written at about that time.
func (w *writers) fetched(batch span, written time.Time) {
	for len(w.expected) > 0 && w.expected[0].next <= batch.first {
		w.expected = w.expected[1:]
	}
	switch {
	case len(w.expected) > 0 && w.expected[0].contains(batch):
	case w.inFlight && len(w.early) == 0:
		w.early = append(w.early, batch)
	default:
		w.noteDirect(written)
	}
}

// answered ends the flight of a forwarded batch. stored is empty if it failed. fetchedTo is where the next fetch begins.
func (w *writers) answered(stored span, fetchedTo uint64, now time.Time) {
	if len(slices.DeleteFunc(w.early, stored.contains)) > 0 {
		w.noteDirect(now)
	}
	if w.inFlight, w.early = false, w.early[:0]; stored.next > fetchedTo {
		w.expected = append(w.expected, stored)
	}
}

func (w *writers) noteDirect(at time.Time) {
	if at.After(w.quietSince) {
		w.quietSince, w.direct = at, true
	}
}

func (w *writers) knows(producer int64) bool {
	_, known := w.producers[producer]
	return known
}

func (w *writers) remember(producer int64) {
	if w.producers == nil || len(w.producers) == scale.ForwardedProducers.Or(maxForwardedProducers) && !w.knows(producer) {
		w.producers = map[int64]struct{}{}
	}
	w.producers[producer] = struct{}{}
}
