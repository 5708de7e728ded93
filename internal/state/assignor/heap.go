package assignor

// seatHeap is a binary min-heap of the seats of a pool, by key and then by position.
type seatHeap []keyedSeat

type keyedSeat struct{ key, seat int }

func (a keyedSeat) less(b keyedSeat) bool { return a.key < b.key || a.key == b.key && a.seat < b.seat }

func newSeatHeap(seats []seat, key func(*seat) int) seatHeap {
	h := make(seatHeap, len(seats))
	for i := range h {
		h[i] = keyedSeat{key(&seats[i]), i}
	}
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.siftDown(i)
	}
	return h
}

// raiseTop gives the first seat a higher key.
func (h seatHeap) raiseTop(key int) {
	h[0].key = key
	h.siftDown(0)
}

func (h seatHeap) siftDown(i int) {
	for child := 2*i + 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && h[child+1].less(h[child]) {
			child++
		}
		if !h[child].less(h[i]) {
			return
		}
		h[i], h[child] = h[child], h[i]
	}
}
