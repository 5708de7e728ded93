//go:build !unix

package loginqueue

import "time"

// processCPU is not needed here: nodes run only on Unix.
func processCPU() time.Duration { return 0 }
