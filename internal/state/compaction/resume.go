package compaction

import (
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Only a complete image frees the records of an interrupted pass, so the next pass continues after them. It must end at the same boundary:
// they may hold values that are superseded beyond it, and an image has at most one message per key.

// findInterrupted returns the header of the last record of an interrupted pass that can be resumed, or the zero value. end is the highest
// boundary that the policy allows now. All its records are verified, since the messages that they replace will be deleted.
func (p *pass) findInterrupted(end uint64) (last record.Kept) {
	if p.layout.Unfinished.Boundary() <= p.layout.Start {
		return record.Kept{}
	}
	for _, r := range p.layout.Unfinished.Records {
		if r.Next <= p.layout.Start {
			continue
		}
		var err error
		if last, err = p.readHeader(r); err != nil || last.Target < max(r.Next+1, p.start) || last.Target > end {
			return record.Kept{} // an error that is not the record's recurs at the next read
		}
	}
	return last
}

// readHeader returns the zero value for a record that is lost, or that retention has deleted.
func (p *pass) readHeader(r reader.KeptRecord) (h record.Kept, err error) {
	err = p.read(r.Next, func() (err error) { h, err = p.machine.KeptHeader(r); return err })
	p.Read += uint64(r.Bytes)
	return h, err
}

// resumed reports whether the pass continues an interrupted one.
func (p *pass) resumed() bool { return p.interrupted.Target != 0 }

// firstHeader returns the header with which the pass's first record begins.
func (p *pass) firstHeader() record.Kept {
	if last := p.interrupted; p.resumed() {
		return record.Kept{Base: last.Next, Next: last.Next, Pass: last.Pass, Time: last.Time, Target: last.Target, Resumed: p.Now}
	}
	return record.Kept{Base: p.layout.Start, Next: p.layout.Start, Pass: p.Now, First: true, Target: p.boundary}
}

// cleanedAt returns the time from which a tombstone's retention counts, given the last header of its image. The value that it deletes was
// readable for as long as the pass was interrupted, so that time does not count.
func cleanedAt(run *record.Run, last record.Kept) uint64 {
	if run.Cleaned >= last.Pass {
		return max(run.Cleaned, last.Resumed)
	}
	return run.Cleaned
}
