package partition

import (
	"slices"
	"sync"
)

// maxVisibleCounts is the number of counts that a partition remembers. A search needs one for each window, and one more.
const maxVisibleCounts = 64

// visibleCount says how many visible messages a window has before an offset.
type visibleCount struct {
	generation uint64
	window     offsetRange
	count      uint64
	next       uint64 // after the last of them; 0 = there is none
	complete   bool   // the window has no others
}

// visibleCounts keeps the progress of searches among offloaded messages. Each cache miss ends an attempt, and one that started over would
// never finish a window that exceeds the cache. The windows are below the stable offset, so only a purge changes them.
type visibleCounts struct {
	mu     sync.Mutex
	counts []visibleCount // the most recently used one last
}

// resume returns the highest count of the same window as c that does not exceed a limit, or else c.
func (m *visibleCounts) resume(c visibleCount, limit uint64) visibleCount {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, known := range m.counts {
		if known.generation == c.generation && known.window == c.window && !c.complete && c.count <= known.count && known.count <= limit {
			c = known
		}
	}
	return c
}

func (m *visibleCounts) replace(old, advanced visibleCount) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts = append(slices.DeleteFunc(m.counts, func(c visibleCount) bool { return c == old || c == advanced }), advanced)
	m.counts = m.counts[max(0, len(m.counts)-maxVisibleCounts):]
}

// countVisible counts the visible messages of a window above the compaction boundary, up to a limit.
func (v *visibleRead) countVisible(window offsetRange, limit uint64) (visibleCount, error) {
	c, offloaded := visibleCount{generation: v.s.generation, window: window}, window.to <= v.s.manifest.Offloaded()
	if offloaded {
		c = v.counts.resume(c, limit)
	}
	var err error
	resumed := c
	if !c.complete && c.count < limit {
		err = v.eachVisible(offsetRange{max(c.next, window.from), window.to}, func(r offsetRange) bool {
			taken := min(r.to-r.from, limit-c.count)
			c.count, c.next = c.count+taken, r.from+taken
			return c.count < limit
		})
		c.complete = err == nil && c.count < limit
	}
	if offloaded && v.check(nil) == nil {
		v.counts.replace(resumed, c)
	}
	return c, err
}
