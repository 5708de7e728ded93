package clock

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// stepFileVariable is empty in a release. Tests of real processes set it with the linker's -X flag to the name of an environment variable.
// That variable names a file with microseconds to add to the wall clock, so that a test can step the clock of its nodes alone.
var stepFileVariable string

// rereadEvery bounds how often the file is read.
const rereadEvery = 10 * time.Millisecond

var (
	fileStep atomic.Int64 // nanoseconds
	readNext atomic.Int64 // when the file is read again, in nanoseconds of the machine's clock
)

// wall is the wall clock at a reading of the machine's clock.
func wall(now time.Time) time.Time {
	if stepFileVariable == "" {
		return now
	}
	return addFileStep(now)
}

func addFileStep(now time.Time) time.Time {
	if next := readNext.Load(); now.UnixNano() >= next && readNext.CompareAndSwap(next, now.UnixNano()+int64(rereadEvery)) {
		text, err := os.ReadFile(os.Getenv(stepFileVariable))
		if micros, parsed := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && parsed == nil {
			fileStep.Store(micros * int64(time.Microsecond))
		}
	}
	return now.Add(time.Duration(fileStep.Load()))
}
