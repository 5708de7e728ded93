package mutation

import (
	"fmt"
	"os"
	"runtime"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// ScheduleVariable is the environment variable that turns the deterministic runtime on, and seeds it.
const ScheduleVariable = "WHIPPET_SCHEDULE"

// runMemory is the size at which a process starts to collect garbage, and so stops being deterministic.
const runMemory int64 = 6 << 30

// ScheduleEnv returns the environment in which a binary of [Overlay.BuildReplayable] runs one bubble under a schedule.
func ScheduleEnv(schedule int) []string {
	return append(os.Environ(), fmt.Sprint(ScheduleVariable, "=", schedule), "GOMAXPROCS=1", "GOGC=off", fmt.Sprint("GOMEMLIMIT=", runMemory))
}

// ParallelRuns returns for how many such processes this machine has cores and memory.
func ParallelRuns() int {
	return max(1, min(runtime.GOMAXPROCS(0), int(memory.Limit(os.DirFS("/"))/runMemory)))
}
