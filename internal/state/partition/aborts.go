package partition

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

const (
	// abortsPerIndex is how many aborts one index record takes out of the applied state. As many of the newest stay there.
	abortsPerIndex = 1024
	// abortIndexRetry is how long the primary waits for an index record before it proposes another.
	abortIndexRetry = time.Second
	// cachedAbortIndexes is how many index records a partition keeps in memory after they have been read.
	cachedAbortIndexes = 4
)

// abortTable lists the aborted transactions whose markers are in the log. It is guarded by transactionTable.mu.
type abortTable struct {
	recent  []txn.Abort // oldest first
	indexes []*abortIndex
	floor   uint64 // the highest of the log start, the compaction boundary and the local start

	cache     [cachedAbortIndexes]atomic.Pointer[loadedAborts]
	cacheTurn atomic.Uint32
	lost      atomic.Pointer[abortIndex] // the last index record that a read has found lost in a recovery
}

// abortIndex refers to an index record. Segments are deleted oldest first, so the record outlives the data of its aborts.
type abortIndex struct {
	index                   uint64 // of the entry
	firstOffset, lastMarker uint64 // the lowest and the highest of its aborts
}

type loadedAborts struct {
	of     *abortIndex
	aborts []txn.Abort
}

// dropAborts forgets the aborts whose markers are below the floor, or all after a purge. An offloaded segment has its aborts in its
// footer. Readers must have been shown that change first: see readConsistently.
func (p *Replica) dropAborts() {
	t := p.state.transactions
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	a, floor, purged := &t.aborts, max(p.state.keep, p.state.image.Boundary(), p.state.manifest.Offloaded()), p.state.next == 0
	a.floor = floor
	a.recent = slices.DeleteFunc(a.recent, func(x txn.Abort) bool { return purged || x.MarkerOffset < floor })
	a.indexes = slices.DeleteFunc(a.indexes, func(x *abortIndex) bool { return purged || x.lastMarker < floor })
	if len(a.indexes) == 0 {
		for i := range a.cache {
			a.cache[i].Store(nil)
		}
	}
}

// indexAborts appends the index records that are due to entries.
func (p *Replica) indexAborts(entries [][]byte) [][]byte {
	t, size := p.state.transactions, scale.AbortsPerIndex.Or(abortsPerIndex)
	if t == nil || len(t.aborts.recent) < 2*size || p.cfg.Clock.Mono() < p.transactionAdmission().indexAfter {
		return entries
	}
	p.admission.indexAfter = p.cfg.Clock.Mono() + abortIndexRetry
	for rest := t.aborts.recent; len(rest) >= 2*size; rest = rest[size:] {
		body := appendAborts(le.AppendUint64(nil, p.state.generation), rest[:size])
		entries = append(entries, record.AppendControl(nil, record.KindAbortIndex, body))
	}
	return entries
}

// applyAbortIndex replaces aborts with a reference to the record. A trim, a purge or another index record may have removed them since it
// was proposed.
func (p *Replica) applyAbortIndex(e record.Entry, body []byte) error {
	generation, aborts, err := decodeAbortIndex(body)
	if err != nil {
		return p.broken(e, "abort index", err)
	}
	if p.admission != nil {
		p.admission.indexAfter = 0
	}
	t := p.state.transactions
	if t == nil || generation != p.state.generation {
		return nil
	}
	ref, listed := &abortIndex{index: e.Index, firstOffset: maxOffset}, make(map[txn.Abort]bool, len(aborts))
	for _, x := range aborts {
		ref.firstOffset, ref.lastMarker, listed[x] = min(ref.firstOffset, x.FirstOffset), max(ref.lastMarker, x.MarkerOffset), true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	a, before := &t.aborts, len(t.aborts.recent)
	if a.recent = slices.DeleteFunc(a.recent, func(x txn.Abort) bool { return listed[x] }); len(a.recent) < before {
		a.indexes = append(a.indexes, ref)
	}
	return nil
}

// Aborts returns the aborted transactions that overlap the offsets from from up to to, by first offset. It omits those whose markers are
// below the log start or the compaction boundary. It may be called from any goroutine, and reads a file for each 1,024 older aborts.
//
// The result is complete below a stable offset that was read before the call. A trim, purge or compaction drops aborts, so the call must
// precede the read of the messages, or be in the same attempt of readConsistently.
func (p *Replica) Aborts(from, to uint64) (aborts []txn.Abort, err error) {
	t := p.transactions.Load()
	if t == nil || from >= to {
		return nil, nil
	}
	collect := func(list []txn.Abort) {
		for _, x := range list {
			if x.FirstOffset < to && x.MarkerOffset >= from {
				aborts = append(aborts, x)
			}
		}
	}
	var indexes []*abortIndex
	t.mu.RLock()
	from = max(from, t.aborts.floor)
	collect(t.aborts.recent)
	for _, x := range t.aborts.indexes {
		if x.firstOffset < to && x.lastMarker >= from {
			indexes = append(indexes, x)
		}
	}
	t.mu.RUnlock()
	for _, x := range indexes {
		list, err := p.loadAborts(&t.aborts, x)
		if err != nil {
			return nil, fmt.Errorf("read the abort index at entry %d: %w", x.index, err)
		}
		collect(list)
	}
	slices.SortFunc(aborts, func(a, b txn.Abort) int {
		return cmp.Or(cmp.Compare(a.FirstOffset, b.FirstOffset), cmp.Compare(a.MarkerOffset, b.MarkerOffset))
	})
	return slices.Compact(aborts), nil // two index records can overlap
}

// LostAborts returns offsets at which [Replica.Aborts] has failed, and will fail until they are deleted, because a recovery has lost their
// index record. It may be called from any goroutine.
func (p *Replica) LostAborts() (first, last uint64, found bool) {
	t := p.transactions.Load()
	if t == nil {
		return 0, 0, false
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	x := t.aborts.lost.Load()
	if !slices.Contains(t.aborts.indexes, x) {
		return 0, 0, false
	}
	return max(x.firstOffset, t.aborts.floor), x.lastMarker, true
}

// loadAborts returns the content of an index record. The result is shared.
func (p *Replica) loadAborts(a *abortTable, x *abortIndex) ([]txn.Abort, error) {
	for i := range a.cache {
		if loaded := a.cache[i].Load(); loaded != nil && loaded.of == x {
			return loaded.aborts, nil
		}
	}
	log := p.log.Load()
	if log == nil {
		return nil, ErrClosed
	}
	e, err := log.ReadKept(localReads, x.index)
	switch {
	case errors.Is(err, segment.ErrClosed):
		return nil, ErrClosed
	case (errors.Is(err, reader.ErrGone) || errors.Is(err, reader.ErrLost)) && x.lastMarker <= log.FirstOffset():
		return nil, nil // its segment has been deleted, and so have those with the aborted batches
	case errors.Is(err, reader.ErrLost):
		a.lost.Store(x)
		return nil, err
	case err != nil:
		return nil, err
	}
	kind, body, _ := record.ParseControl(e.Data)
	if kind != record.KindAbortIndex {
		return nil, corrupt("entry of kind %s", kind)
	}
	_, aborts, err := decodeAbortIndex(body)
	if err == nil {
		a.cache[a.cacheTurn.Add(1)%cachedAbortIndexes].Store(&loadedAborts{x, aborts})
	}
	return aborts, err
}
