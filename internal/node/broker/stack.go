package broker

import "runtime"

// growStack grows a new goroutine's stack to the size that a poll needs. Growing costs time for each frame, so one step at the start is
// much cheaper than several deep in the read path.
//
//go:noinline
func growStack() {
	var frame [10 << 10]byte
	runtime.KeepAlive(&frame)
}
