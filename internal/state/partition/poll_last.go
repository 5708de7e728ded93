package partition

import (
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/wire"
)

// needsNewest reports whether a result must not end with an object, as other reads of offloaded messages do. A query for one byte only
// locates its first message.
func (q *PollQuery) needsNewest() bool {
	return q.Strategy.Kind == wire.StrategyLast && q.MaxBytes > 1 && q.Isolation != ReadCommitted
}

// loadLast loads the offloaded part of the last messages, and returns their first offset. That is above r.from if the cache cannot hold
// them all.
func (p *Replica) loadLast(s readState, r offsetRange) (uint64, error) {
	if remote := p.offloaded(s.manifest); r.from < remote.End() {
		return remote.LoadSuffix(r.from, r.to)
	}
	return r.from, nil
}

// crossObjects continues a result that has ended with a remote view, through further objects and into the local log.
func (p *Replica) crossObjects(s readState, q reader.Query, start, end uint64, out *reader.Result) error {
	for s.view.Remote && out.Count > 0 && out.Count < q.MaxCount && out.Next < end && (out.Next >= s.view.End || out.Skipping()) {
		if err := p.takeView(s, out.Next, end-out.Next, q.MaxBytes, start, end); err != nil {
			return err
		}
		s.reader.Continue(localReads, s.view, q, out)
	}
	return nil
}
