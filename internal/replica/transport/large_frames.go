package transport

import "slices"

// largeFrames holds calls or answers of more than lightBytes, which are written a few at a time. Smaller ones overtake them, so that a
// forwarded bulk load does not delay other clients. It is not safe for concurrent use.
type largeFrames struct {
	waiting []largeFrame
	bytes   int
}

type largeFrame struct {
	size  int
	queue func() // adds it to the next write
}

func (l *largeFrames) put(size int, queue func()) {
	l.waiting, l.bytes = append(l.waiting, largeFrame{size, queue}), l.bytes+size
}

// release queues the oldest frame, and those others that fit into budget.
func (l *largeFrames) release(budget int) {
	if len(l.waiting) > 0 {
		budget += l.waiting[0].size
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(f largeFrame) bool {
		if f.size > budget {
			return false
		}
		budget, l.bytes = budget-f.size, l.bytes-f.size
		f.queue()
		return true
	})
}

func totalLength(pieces [][]byte) (n int) {
	for _, piece := range pieces {
		n += len(piece)
	}
	return n
}
