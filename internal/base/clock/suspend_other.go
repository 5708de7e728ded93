//go:build !linux

package clock

import "time"

// suspendedSinceBoot is measured on Linux only.
func suspendedSinceBoot() time.Duration { return 0 }
