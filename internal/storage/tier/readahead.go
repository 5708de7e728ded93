package tier

import (
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
)

const (
	// maxWindow bounds how far a reader's blocks are loaded in advance. A window is filled by rangesPerWindow requests.
	maxWindow       = 48 << 20
	rangesPerWindow = 6
	// maxObjectsAhead bounds a window over small objects.
	maxObjectsAhead = 16
	// maxStreams bounds the readers that are tracked. Further ones get no read-ahead.
	maxStreams = 4096
)

// stream is a reader that is recognized by its offsets, since consumers have no identity in common across protocols and nodes.
type stream struct {
	from, end uint64    // of its last view; its next read begins in this range, or at its end
	blockEnd  uint64    // of the block with from
	window    int64     // bytes to load ahead; it grows as the reader advances
	viewed    []*entry  // the blocks of its last view
	enteredAt time.Time // when it reached the block with from
	usedAt    time.Time
}

// releasePassed makes the blocks before the reader's position the first to be evicted.
func (s *stream) releasePassed(blocks *pool) {
	for _, e := range s.viewed {
		if e.Next <= s.from {
			blocks.release(e, s.usedAt)
		}
	}
	s.viewed = s.viewed[:0]
}

// streams holds the readers that have been active within idleTime.
type streams struct {
	byGroup map[group.ID][]*stream
	len     int
	sweptAt time.Time
}

// follow returns the stream that a read from an offset in a block continues, or a new one.
func (t *streams) follow(id group.ID, from uint64, b Block, now time.Time) *stream {
	t.dropIdle(now)
	var s *stream
	for _, candidate := range t.byGroup[id] {
		if candidate.from <= from && from <= candidate.end && (s == nil || candidate.from > s.from) {
			s = candidate
		}
	}
	switch {
	case s == nil:
		if s = new(stream); t.len < maxStreams {
			t.byGroup[id], t.len = append(t.byGroup[id], s), t.len+1
		}
	case from >= s.blockEnd:
		s.window = min(4*max(s.window, 2*blockSize), maxWindow)
		if took := now.Sub(s.enteredAt); took > 0 { // what the reader does not reach within idleTime may be evicted unread
			s.window = min(s.window, blockSize*max(1, int64(idleTime/2/took))*int64(max(1, len(s.viewed))))
		}
	case from > s.from:
		s.window = max(s.window, 2*blockSize)
	}
	if s.blockEnd != b.Next {
		s.enteredAt = now
	}
	s.from, s.end, s.blockEnd, s.usedAt = from, b.Next, b.Next, now
	return s
}

func (t *streams) dropIdle(now time.Time) {
	if now.Sub(t.sweptAt) < time.Second {
		return
	}
	all := t.byGroup
	*t = streams{byGroup: map[group.ID][]*stream{}, sweptAt: now}
	for id, list := range all {
		if list = slices.DeleteFunc(list, func(s *stream) bool { return now.Sub(s.usedAt) >= idleTime }); len(list) > 0 {
			t.byGroup[id], t.len = list, t.len+len(list)
		}
	}
}

// readAhead starts the loads that fill a reader's window. All windows together take at most half of the account. It requires Cache.mu.
func (l Log) readAhead(s *stream, now time.Time) {
	c := l.Cache
	window := min(s.window, c.cfg.Memory.Size/2/int64(c.streams.len))
	if window < blockSize {
		return
	}
	objects, left := l.ObjectsFrom(s.blockEnd), window
	for _, o := range objects[:min(len(objects), maxObjectsAhead)] {
		footer := l.footerOf(o)
		e := c.footers.find(footer.key(), now)
		if e == nil {
			c.prefetch([]part{footer}, now)
		}
		switch {
		case left <= 0: // one footer beyond the window, so that the reader does not stall between objects
			return
		case e == nil || !e.loaded():
			left -= int64(o.Size)
		default:
			left = l.prefetchBlocks(o, blocksFrom(e.layout, s.blockEnd), left, window/rangesPerWindow, now)
		}
	}
}

// prefetchBlocks loads the absent blocks within the next left bytes, and returns what remains of those. It postpones a range that the
// end of the window would cut below rangeSize, or each read would cause a request for one block.
func (l Log) prefetchBlocks(o Object, blocks []Block, left, rangeSize int64, now time.Time) int64 {
	var run []part
	for _, b := range blocks {
		if left <= 0 {
			return 0
		}
		left -= b.Size
		if p := l.partOf(o, b); b.Base < b.Next && l.Cache.blocks.find(p.key(), now) == nil {
			if run = append(run, p); b.Pos+b.Size-run[0].Pos < rangeSize {
				continue
			}
		}
		l.Cache.prefetch(run, now)
		run = run[:0]
	}
	l.Cache.prefetch(run, now)
	return left
}

// prefetch loads adjacent parts as far as that delays no demand, for which it leaves a quarter of the requests. It requires c.mu.
func (c *Cache) prefetch(parts []part, now time.Time) {
	if c.blocks.queue.len+c.footers.queue.len > 0 || c.requests >= c.cfg.Requests*3/4 || c.ctx.Err() != nil {
		return
	}
	var entries []*entry
	for _, p := range parts {
		pool := c.poolOf(&p)
		e := pool.insert(p)
		if !pool.reserve(e, now) {
			pool.remove(e)
			break
		}
		entries = append(entries, e)
	}
	if len(entries) > 0 {
		c.start(entries...)
	}
}
