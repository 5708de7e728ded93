package benchcmd

import (
	"errors"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/ops/bench"
)

// benchSplitCmd measures what it costs that primaries stand on several nodes.
type benchSplitCmd struct {
	roundFlags `embed:"" set:"run_duration=5s"`

	Rate      float64 `name:"rate" default:"45000" placeholder:"N" help:"Target rate in messages per second; each row is also measured without a limit (${default})."`
	Producers int     `name:"producers" default:"12" placeholder:"N" help:"Number of producers, each with its own client (${default})."`
	Batch     int     `name:"batch-messages" aliases:"batch" default:"100" placeholder:"N" help:"Messages per request (${default})."`
	Size      string  `name:"message-size" default:"100B" placeholder:"SIZE" help:"Payload size (${default})."`
	InFlight  int     `name:"in-flight" default:"1" placeholder:"N" help:"In-flight requests per producer, up to 16; Iggy's clients use 1 (${default})."`
	Client    string  `name:"client" placeholder:"CMD" help:"Load generator built on an Iggy client, measured with forwarding on and off. It must accept --address, --topic STREAM/TOPIC, --producers, --batch, --size, --rate and --seconds, and print one line of JSON (test/interop/rust: whippet-interop bench)."`

	benchFileFlags `embed:""`
	nodeFlags      `embed:""`
}

// Run measures.
func (c *benchSplitCmd) Run(inv *core.Invocation) error {
	plan, err := c.plan()
	if err != nil {
		return err
	}
	size, err := units.ParseSize(c.Size)
	if err != nil {
		return core.BadUsage("--message-size: %v", err)
	}
	s := &bench.Split{
		Dir: c.Data, Rounds: c.Rounds, Rate: c.Rate, Producers: c.Producers, Batch: c.Batch, MessageBytes: int(min(size, 1<<31)),
		InFlight: c.InFlight, Length: plan.length, WarmUp: plan.warmUp, Executable: plan.executable,
		Progress: progressWriter(inv),
	}
	if words := strings.Fields(c.Client); len(words) > 0 {
		s.ExternalClient = &bench.ExternalClient{Command: words}
	}
	if err := s.Check(); err != nil {
		return core.BadUsage("%v", err)
	}
	file, err := openReport(c.Report)
	if err != nil {
		return err
	}
	defer file.close()
	if c.Program != "" {
		s.Rounds = 1
		return comparePrograms(inv, "bench split-primaries", c.nodeFlags, c.Rounds, file, func(executable string) ([]bench.Metric, error) {
			s.Executable = executable
			res, err := s.Run(inv.Ctx)
			if err != nil {
				return nil, err
			}
			return res.Measured(), nil
		})
	}
	inv.Out.Executing("bench split-primaries: three nodes, %d producers, %s", c.Producers, plan)
	if err := touchMemory(inv, c.nodeFlags); err != nil {
		return err
	}
	res, runErr := s.Run(inv.Ctx)
	if res == nil || len(res.Rows) == 0 {
		return runErr
	}
	if inv.Out.JSON {
		inv.Out.Document(res)
	} else {
		rows, figures := res.Table(), bench.MetricsTable(res.Metrics)
		inv.Out.Line("%s", res.Summary())
		inv.Out.Sheet(output.Sheet{Header: rows.Header, Rows: rows.Rows})
		inv.Out.Sheet(output.Sheet{Header: figures.Header, Rows: figures.Rows})
		for _, n := range res.Notes {
			inv.Out.Line("%s", n)
		}
	}
	return errors.Join(runErr, file.write(inv, res.Page(commandLine(inv.Args))))
}
