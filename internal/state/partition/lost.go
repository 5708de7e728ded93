package partition

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// A partition without other replicas continues after a corrupt entry. Readers get an error at lost messages. The loss of any other record
// is invisible to them, so it is reported.

// LostMarker is a transaction that counts as aborted because its marker was lost. It may have been committed.
type LostMarker struct {
	ProducerID  int64
	First, Next uint64 // its messages are in this range of offsets, which may be empty
}

// applyLost continues after an entry of which only the next offset is known. Its offsets are not given again.
func (p *Replica) applyLost(e record.Entry, body []byte) error {
	if len(body) < 8 {
		return p.broken(e, "lost entry without an offset", nil)
	}
	// The entry may have begun a compaction pass, whose other records must not complete an abandoned one.
	p.state.building, p.lostTerm = nil, e.Term
	p.unfinished.Store(nil)
	if next := le.Uint64(body); next > p.state.next {
		p.forgetSourceEpoch()
		if p.state.next = next; p.state.transactions != nil {
			p.state.transactions.visibleEnd = next // they may have been messages, whose loss a reader must learn of
		}
	} else if p.cfg.OnRecordLost != nil {
		p.cfg.OnRecordLost(e.Index)
	}
	p.publish()
	p.notifyProgress()
	return nil
}

// waiveExpectation drops the comparison of a prepared offset that follows a lost entry in its term. That entry may have stored the
// expected offset, and all later commits of the consumer would fail too. A transaction that really had a conflict was aborted.
func (p *Replica) waiveExpectation(e record.Entry, o *PreparedOffset) {
	if p.lostTerm == 0 || e.Term != p.lostTerm {
		return
	}
	o.Expected = NoOffset
	if stored, ok := p.offsets.stored[o.target()]; ok {
		o.Expected = stored.offset
	}
}

// checkLostPurge stops a replica that has lost a purge record. As the primary it would repeat the purge, and delete the later messages.
func (p *Replica) checkLostPurge(term uint64) error {
	log := p.log.Load()
	if p.lostTerm == 0 || log == nil {
		return nil
	}
	segments := log.Segments()
	if generation := segments[len(segments)-1].Generation; generation > p.state.generation {
		return p.broken(record.Entry{Index: log.LastIndex(), Term: term}, fmt.Sprintf("the record of purge %d is lost", generation), nil)
	}
	return nil
}
