// Package bubble tells whether code runs in a bubble of testing/synctest.
//
// A channel belongs to the bubble in which it was created, and using it anywhere else crashes the process. A value with a channel, such as
// a Zstandard encoder or decoder, must therefore not enter a global pool if it was created in a bubble.
package bubble

import "time"

// Active reports whether the calling goroutine is in a bubble. Only there does the current time lack a monotonic reading.
func Active() bool {
	now := time.Now()
	return now == now.Round(0) // Equal would ignore the monotonic reading
}
