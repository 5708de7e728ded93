package benchcmd

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/bench"
)

// benchWaitCmd measures readers that wait for messages.
type benchWaitCmd struct {
	Readers  int    `name:"readers" default:"1000" placeholder:"N" help:"Number of polling clients, each with its own connection (${default})."`
	Duration string `name:"duration" default:"10s" placeholder:"TIME" help:"Duration of each measurement (${default})."`
	Data     string `name:"data" placeholder:"DIR" help:"Data directory; cleaned up afterwards. Default: a temporary directory."`

	turnFlags `embed:""`
}

// Run measures.
func (c *benchWaitCmd) Run(inv *core.Invocation) error {
	length, err := units.ParseDuration(c.Duration)
	if err != nil || length == 0 {
		return core.BadUsage("--duration %q must be a positive duration, such as 10s", c.Duration)
	}
	if c.Readers < 1 {
		return core.BadUsage("--readers must be 1 or more")
	}
	w := &bench.WaitCost{Dir: c.Data, Readers: c.Readers, Length: time.Duration(length) * time.Microsecond, Progress: progressWriter(inv)}
	return c.run(inv, "bench wait", func(executable string) ([]bench.Metric, error) {
		w.Executable = executable
		return w.Run(inv.Ctx)
	})
}
