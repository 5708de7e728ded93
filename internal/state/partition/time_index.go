package partition

import (
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/timeindex"
)

var _ replica.Hinter = (*Replica)(nil)

// TimeIndex returns the index of the records' timestamps, from any goroutine. It is local to this replica, and no applied entry depends on
// it. A purge or a Restore replaces it, once reads can no longer return the former records.
func (p *Replica) TimeIndex() *timeindex.Index {
	for {
		if index := p.times.Load(); index != nil {
			return index
		}
		p.times.CompareAndSwap(nil, new(timeindex.Index)) // on first use, which keeps empty partitions small
	}
}

// RefineTimeIndex stores the result of a read in the index that was current before the read. It may be called from any goroutine.
func (p *Replica) RefineTimeIndex(index *timeindex.Index, read timeindex.Span) {
	// A read skips the records of missing files, which may come back.
	if log := p.log.Load(); log != nil && !log.StartLost() && !p.LacksStart() {
		index.Refine(read)
	}
}

// PrepareHint saves the time index (replica.Hinter). A search reads less than a span as fast as a file, so small partitions have none.
func (p *Replica) PrepareHint() (save func() error) {
	index, log, applied := p.TimeIndex(), p.log.Load(), p.applied
	index.Trim(max(p.state.keep, p.state.manifest.Offloaded()))
	unsaved := index.Unsaved()
	if unsaved < timeindex.SpanBytes() {
		return nil
	}
	body := index.Encode(le.AppendUint64(nil, p.state.generation))
	return func() error {
		err := log.WriteHint(applied, body)
		if err == nil {
			index.MarkSaved(unsaved)
		}
		return err
	}
}

// loadTimeIndex returns the index of the restored state, or nil if that is empty. The offsets that the hint does not cover are unread.
func (p *Replica) loadTimeIndex(log *segment.Log) *timeindex.Index {
	index, s := new(timeindex.Index), &p.state
	if log == nil || s.next == 0 {
		return nil
	}
	bytes := log.Extent().Bytes
	if s.image != nil {
		bytes += int64(s.image.Bytes)
	}
	if bytes >= timeindex.SpanBytes() {
		if body := log.ReadHint(p.applied); len(body) >= 8 && le.Uint64(body) == s.generation {
			index = timeindex.Decode(body[8:], s.next)
		}
	}
	index.Append(timeindex.Unread(s.keep, s.next, min(bytes, timeindex.SpanBytes())))
	index.MarkSaved(index.Unsaved())
	return index
}
