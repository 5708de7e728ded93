package benchcmd

import (
	"errors"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/ops/bench"
)

// benchClusterCmd measures what a cluster does when things move and fail, and with many partitions.
type benchClusterCmd struct {
	roundFlags `embed:"" set:"run_duration=4s"`

	Rate     float64  `name:"rate" default:"45000" placeholder:"N" help:"Target rate in messages per second during transfers and failovers (${default})."`
	InFlight int      `name:"in-flight" default:"1" placeholder:"N" help:"In-flight requests per producer in the throughput rows (${default})."`
	Only     []string `name:"only" placeholder:"ROW,..." help:"Measure only these rows: transfer, kill, kill-1000, dead-node, in-flight, cpu, partitions, persisted, compression, idle, scale."`

	Partitions uint32 `name:"partitions" default:"10000" placeholder:"N" help:"Partitions of the scale row (${default})."`

	benchFileFlags `embed:""`
	nodeFlags      `embed:""`
}

// Run measures.
func (c *benchClusterCmd) Run(inv *core.Invocation) error {
	plan, err := c.plan()
	if err != nil {
		return err
	}
	f := &bench.ClusterSuite{
		Dir: c.Data, Rounds: c.Rounds, Rate: c.Rate, InFlight: c.InFlight, Only: render.LowerCase(c.Only), Progress: progressWriter(inv),
		Length: plan.length, WarmUp: plan.warmUp, Executable: plan.executable, Partitions: c.Partitions,
	}
	if err := f.Check(); err != nil {
		return core.BadUsage("%v", err)
	}
	file, err := openReport(c.Report)
	if err != nil {
		return err
	}
	defer file.close()
	if c.Program != "" {
		f.Rounds = 1
		return comparePrograms(inv, "bench cluster", c.nodeFlags, c.Rounds, file, func(executable string) ([]bench.Metric, error) {
			f.Executable = executable
			return f.Run(inv.Ctx)
		})
	}
	inv.Out.Executing("bench cluster: three nodes, %s", plan)
	if err := touchMemory(inv, c.nodeFlags); err != nil {
		return err
	}
	figures, runErr := f.Run(inv.Ctx)
	if len(figures) == 0 {
		return runErr
	}
	return errors.Join(runErr, file.figures(inv, "bench cluster", "Three nodes on one machine", bench.MetricsTable(figures), figures))
}
