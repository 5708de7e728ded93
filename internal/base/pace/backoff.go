package pace

import "time"

// Backoff returns the pause before a retry: first for n = 0, twice as long for each further n, and at most limit.
func Backoff(n int, first, limit time.Duration) time.Duration {
	if first > limit>>n {
		return limit
	}
	return first << n
}
