package benchcmd

import (
	"fmt"
	"os"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
)

// roundFlags belong to the benchmarks that measure in rounds. The embedding command sets the variable run_duration.
type roundFlags struct {
	Rounds   int    `name:"rounds" default:"3" placeholder:"N" help:"Number of alternating runs; their medians are compared (${default})."`
	Duration string `name:"duration" default:"${run_duration}" placeholder:"TIME" help:"Duration of one run (${default})."`
	WarmUp   string `name:"warm-up" default:"1s" placeholder:"TIME" help:"Warm-up time before each measurement (${default})."`
}

// benchFileFlags name the files that such a benchmark writes.
type benchFileFlags struct {
	Data   string `name:"data" placeholder:"DIR" help:"Data directory; cleaned up afterwards. Default: a temporary directory."`
	Report string `name:"report" placeholder:"FILE" help:"Write an HTML report to FILE."`
}

// roundPlan is the parsed form of roundFlags, and the executable that runs the nodes.
type roundPlan struct {
	rounds         int
	length, warmUp time.Duration
	executable     string
}

func (f roundFlags) plan() (roundPlan, error) {
	length, err := units.ParseDuration(f.Duration)
	if err != nil || length == 0 {
		return roundPlan{}, core.BadUsage("--duration %q must be a positive duration, such as 4s", f.Duration)
	}
	warmUp, err := units.ParseDuration(f.WarmUp)
	if err != nil {
		return roundPlan{}, core.BadUsage("--warm-up: %v", err)
	}
	executable, err := os.Executable()
	if err != nil {
		return roundPlan{}, fmt.Errorf("locate the whippet executable: %w", err)
	}
	return roundPlan{f.Rounds, time.Duration(length) * time.Microsecond, time.Duration(warmUp) * time.Microsecond, executable}, nil
}

// String describes the plan in a progress message.
func (p roundPlan) String() string {
	return fmt.Sprintf("%d rounds of %s", p.rounds, units.Duration(uint64(p.length.Microseconds())))
}
