//go:build !linux && !darwin

package transport

import "time"

// setSocketOptions does nothing where the system has no such limits.
func setSocketOptions(uintptr, time.Duration, int) {}
