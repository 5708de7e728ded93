package mirror

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/convert"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// phase is the stage of a session.
type phase uint8

const (
	verifying phase = iota // the bounds of the source's log have yet to be compared with the copy
	probing                // the next fetch includes the copy's last batch, which must be unchanged
	fetching
	ended
)

// session copies a partition from one leader of the source. Its requests carry the leader's epoch, and any error ends it, so the source's
// log only grows while it lasts. copier.mu guards it.
type session struct {
	copy    *partitionCopy // the fields of this block are immutable
	fetcher *fetcher
	topicID [16]byte
	epoch   int32
	began   store.MirrorPosition

	phase       phase
	start, next uint64        // the bounds of the log once the appends in flight are applied
	submitted   chan struct{} // closed when the last append has entered the partition's queue; nil = there was none

	planned, answered uint64 // count its fetches

	transactions           transactions
	highGoals, stableGoals goals  // of copy.synced and copy.caughtUp
	settled                uint64 // see progress.Settled

	unsent   []*forward // in the order of their arrival
	uncopied []*forward // stored at the source
}

// end ends a session, which may be nil. A nil error is no failure.
func (s *session) end(err error) {
	if s == nil || s.phase == ended {
		return
	}
	s.phase, s.copy.session = ended, nil
	if err != nil {
		s.copy.fail(err)
	}
	s.refuseUnsent(interrupted)
	for _, f := range s.uncopied { // the source may yet lose them, and give their offsets to other records
		f.finish(wire.ErrTransientNotCommitted)
	}
	s.uncopied = nil
}

const interrupted = "the connection to the source was interrupted"

// hasBacklog reports whether a session, which may be nil, cannot keep up with its producers.
func (s *session) hasBacklog() bool {
	return s != nil && len(s.unsent) > 0 && time.Since(s.unsent[0].arrived) > maxLag
}

func (s *session) refuseUnsent(why any) {
	for _, f := range s.unsent {
		f.finish(f.refusal(why))
	}
	s.unsent = nil
}

// drainedFor returns the revision of the promotion in progress if no forwarded write can reach the source any more, and otherwise 0.
func (s *session) drainedFor() uint64 {
	if m := s.copy.topic.Mirror; m.State == wire.MirrorPromoting && len(s.unsent) == 0 && !s.copy.writers.inFlight {
		return m.Revision
	}
	return 0
}

// attribute notes who has written the batches of a fetch. Producers choose the timestamps, so these count only if the batches may be old.
func (s *session) attribute(fetched *convert.Result, nowMicros uint64) {
	now := time.Now()
	if n := len(fetched.Data); !fetched.Missing && (n == 0 || fetched.Data[n-1].Next < fetched.Next) {
		s.copy.writers.noteDirect(s.copy.caughtUp) // a marker or an aborted batch, and transactions are never forwarded
	}
	for _, b := range fetched.Data {
		written := now.Add(-max(0, time.UnixMicro(int64(nowMicros)).Sub(time.UnixMilli(b.MaxTimestamp))))
		if written.Before(s.copy.caughtUp) {
			written = s.copy.caughtUp
		}
		s.copy.writers.fetched(span{b.First, b.Next}, written)
	}
}

// observeEnd takes the ends from the response to a fetch that was sent at a time.
func (s *session) observeEnd(p *kmsg.FetchResponseTopicPartition, sent time.Time, drainedFor uint64) {
	stable := p.LastStableOffset
	if stable < 0 { // a source without transactions
		stable = p.HighWatermark
	}
	s.answered = s.planned
	s.highGoals.add(uint64(p.HighWatermark), sent)
	s.stableGoals.add(uint64(stable), sent)
	s.transactions.observe(logEnds{stable, p.HighWatermark}, time.Now())
	if s.settled = 0; stable == p.HighWatermark && uint64(stable) == s.next {
		s.settled = drainedFor
	}
	if s.copy.sourceEnd = max(p.HighWatermark, int64(s.next)); s.copy.appending == 0 && s.next >= uint64(stable) {
		s.copy.problem, s.copy.backoff = nil, 0
	}
	s.observeApplied()
}

// observeApplied acknowledges the forwarded writes that the local log has, and notes whether it has caught up.
func (s *session) observeApplied() {
	end := s.copy.part.MirrorPosition().End
	s.copy.synced, s.copy.caughtUp = s.highGoals.reach(end, s.copy.synced), s.stableGoals.reach(end, s.copy.caughtUp)
	s.uncopied = slices.DeleteFunc(s.uncopied, func(f *forward) bool {
		copied := f.afterFetch <= s.answered && f.stored.next <= end
		if copied {
			f.finish(nil)
		}
		return copied
	})
}

// compareTurns orders sessions for a fetch. A source fills its response in the order of the request, and returns a batch above the size
// limit only for the first partition with records, so those that were served longest ago come first.
func compareTurns(a, b *session) int {
	if a.copy.served != b.copy.served {
		return cmp.Compare(a.copy.served, b.copy.served)
	}
	return cmp.Compare(a.copy.part.Group(), b.copy.part.Group())
}
