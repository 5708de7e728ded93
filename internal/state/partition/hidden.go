package partition

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
)

// ErrSkipping means that a poll has found only hidden batches for maxSkipTime. The next attempt continues where it stopped.
var ErrSkipping = errors.New("partition: still skipping aborted messages")

const (
	// maxSkipTime bounds how long a poll skips consecutive hidden batches.
	maxSkipTime = time.Second
	// minCachedBytes is the size from which a range of hidden batches is remembered.
	minCachedBytes = 1 << 20
	// maxHiddenRanges is the number of such ranges per partition.
	maxHiddenRanges = 16
	// maxRemoteHiddenRanges is the number of offloaded ranges per partition. Each poll that waits for a load may depend on one: without it,
	// the poll returns to the block that it has passed, whose load may evict the one that it has waited for.
	maxRemoteHiddenRanges = 256
)

// hiddenRanges remembers ranges of offsets without a visible message. They are below the stable offset, so only a purge changes them.
type hiddenRanges struct {
	mu         sync.Mutex
	generation uint64
	ranges     []offsetRange // disjoint and not adjacent; the most recently used one last
}

type offsetRange struct{ from, to uint64 }

// skip returns the first offset from a given one on that is not known to be hidden.
func (h *hiddenRanges) skip(generation, offset uint64) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	i := slices.IndexFunc(h.ranges, func(r offsetRange) bool { return r.from <= offset && offset < r.to })
	if i < 0 || h.generation != generation {
		return offset
	}
	r := h.ranges[i]
	h.ranges = append(slices.Delete(h.ranges, i, i+1), r)
	return r.to
}

func (h *hiddenRanges) add(generation uint64, added offsetRange, capacity int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.generation != generation {
		h.generation, h.ranges = generation, nil
	}
	h.ranges = slices.DeleteFunc(h.ranges, func(r offsetRange) bool {
		touches := r.from <= added.to && added.from <= r.to
		if touches {
			added = offsetRange{min(r.from, added.from), max(r.to, added.to)}
		}
		return touches
	})
	if len(h.ranges) == capacity {
		h.ranges = slices.Delete(h.ranges, 0, 1)
	}
	h.ranges = append(h.ranges, added)
}

// skipHidden is skip for both tables.
func (v *visibleRead) skipHidden(offset uint64) uint64 {
	if offset < v.s.manifest.Offloaded() {
		offset = v.hiddenRemote.skip(v.s.generation, offset)
	}
	return v.hidden.skip(v.s.generation, offset)
}

// hiddenRun follows one poll through consecutive reads that find nothing visible.
type hiddenRun struct {
	offsetRange

	bytes int64
	began time.Duration // monotonic
}

// extend accounts for a read that has passed only hidden batches. It remembers a long run, and fails with ErrSkipping
// if that has taken too long. An offloaded run is always remembered: the next attempt may find its blocks evicted.
func (r *hiddenRun) extend(v *visibleRead, passed offsetRange, bytes int64) error {
	now := v.p.cfg.Clock.Mono()
	if r.to == 0 {
		r.from, r.began = passed.from, now
	}
	switch r.to, r.bytes = passed.to, r.bytes+bytes; {
	case v.s.view.Remote:
		v.hiddenRemote.add(v.s.generation, r.offsetRange, maxRemoteHiddenRanges)
	case r.bytes >= minCachedBytes:
		v.hidden.add(v.s.generation, r.offsetRange, scale.HiddenRanges.Or(maxHiddenRanges))
	default:
		return nil
	}
	if now-r.began >= maxSkipTime {
		return ErrSkipping
	}
	return nil
}
