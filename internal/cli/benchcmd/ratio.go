package benchcmd

import (
	"errors"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/ops/bench"
)

// benchRatioCmd compares a server with the floor within one run.
type benchRatioCmd struct {
	roundFlags `embed:"" set:"run_duration=4s"`

	InFlight int      `name:"in-flight" default:"1" placeholder:"N" help:"In-flight requests per connection in the throughput rows (${default})."`
	Only     []string `name:"only" placeholder:"ROW,..." help:"Measure only these rows: ${ratio_rows}."`

	benchFileFlags `embed:""`
	nodeFlags      `embed:""`
}

// Run measures.
func (c *benchRatioCmd) Run(inv *core.Invocation) error {
	plan, err := c.plan()
	if err != nil {
		return err
	}
	if c.Rounds < 1 || c.InFlight < 1 || c.InFlight > 16 {
		return core.BadUsage("--rounds must be 1 or more, and --in-flight 1 to 16")
	}
	r := &bench.Ratio{
		Dir: c.Data, Rounds: c.Rounds, InFlight: c.InFlight, Only: render.LowerCase(c.Only), Progress: progressWriter(inv),
		Length: plan.length, WarmUp: plan.warmUp, Executable: plan.executable,
	}
	if err := r.Check(); err != nil {
		return core.BadUsage("%v", err)
	}
	file, err := openReport(c.Report)
	if err != nil {
		return err
	}
	defer file.close()
	if c.Program != "" {
		return comparePrograms(inv, "bench ratio", c.nodeFlags, c.Rounds, file, func(executable string) ([]bench.Metric, error) {
			r.Executable = executable
			return r.Measured(inv.Ctx)
		})
	}
	inv.Out.Executing("bench ratio: alternating between server and floor, %s", plan)
	if err := touchMemory(inv, c.nodeFlags); err != nil {
		return err
	}
	rows, runErr := r.Run(inv.Ctx)
	if len(rows) == 0 {
		return runErr
	}
	return errors.Join(runErr, file.figures(inv, "bench ratio", "Server compared with the floor", bench.Ratios(rows), rows))
}
