package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspendedSinceBoot is the lead of CLOCK_BOOTTIME over CLOCK_MONOTONIC, or 0 if either cannot be read.
func suspendedSinceBoot() time.Duration {
	var before, boot, after unix.Timespec
	for range 10 { // again if the thread was preempted between the readings
		if unix.ClockGettime(unix.CLOCK_MONOTONIC, &before) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot) != nil ||
			unix.ClockGettime(unix.CLOCK_MONOTONIC, &after) != nil {
			return 0
		}
		if time.Duration(after.Nano()-before.Nano()) < skewTolerance {
			break
		}
	}
	return time.Duration(boot.Nano() - after.Nano())
}
