// Package socket reads and writes a node's connections. On Linux, small amounts on plain TCP, or on TLS over a [Gatherer], go to the
// kernel without notifying Go's scheduler. Everything else goes through package net, and the caller cannot tell the difference.
//
// The scheduler takes every system call for one that may block. When the process has been idle, if only since the last request, the call
// wakes the runtime's monitor thread, which then looks every 20 µs whether it has. With single messages in a cluster that thread made
// four of ten context switches. A call on a non-blocking socket never blocks.
//
// Two things keep this safe:
//
//   - Such a call cannot be interrupted, and a garbage collection that stops the world waits for it. So it moves maxBytes at most, and is
//     never made on a file, which can block whatever its flags say.
//   - The monitor also preempts goroutines. Left asleep, it wakes with the next timer or any other system call. In a node that
//     is the next tick of a shard at the latest: 100 ms, and a second on an idle node of its own. Nothing is known of the timers of other
//     people's programs, so the client does not use this package.
package socket
