package cli

import (
	"errors"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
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
func (c *benchSplitCmd) Run(inv *invocation) error {
	plan, err := c.plan()
	if err != nil {
		return err
	}
	size, err := units.ParseSize(c.Size)
	if err != nil {
		return badUsage("--message-size: %v", err)
	}
	s := &bench.Split{
		Dir: c.Data, Rounds: c.Rounds, Rate: c.Rate, Producers: c.Producers, Batch: c.Batch, MessageBytes: int(min(size, 1<<31)),
		InFlight: c.InFlight, Length: plan.length, WarmUp: plan.warmUp, Executable: plan.executable,
		Progress: inv.progress(),
	}
	if words := strings.Fields(c.Client); len(words) > 0 {
		s.ExternalClient = &bench.ExternalClient{Command: words}
	}
	if err := s.Check(); err != nil {
		return badUsage("%v", err)
	}
	file, err := openReport(c.Report)
	if err != nil {
		return err
	}
	defer file.close()
	if c.Program != "" {
		s.Rounds = 1
		return inv.compare("bench split-primaries", c.nodeFlags, c.Rounds, file, func(executable string) ([]bench.Metric, error) {
			s.Executable = executable
			res, err := s.Run(inv.ctx)
			if err != nil {
				return nil, err
			}
			return res.Measured(), nil
		})
	}
	inv.out.Executing("bench split-primaries: three nodes, %d producers, %s", c.Producers, plan)
	if err := inv.touchMemory(c.nodeFlags); err != nil {
		return err
	}
	res, runErr := s.Run(inv.ctx)
	if res == nil || len(res.Rows) == 0 {
		return runErr
	}
	if inv.out.JSON {
		inv.out.Document(res)
	} else {
		rows, figures := res.Table(), bench.MetricsTable(res.Metrics)
		inv.out.Line("%s", res.Summary())
		inv.out.Sheet(output.Sheet{Header: rows.Header, Rows: rows.Rows})
		inv.out.Sheet(output.Sheet{Header: figures.Header, Rows: figures.Rows})
		for _, n := range res.Notes {
			inv.out.Line("%s", n)
		}
	}
	return errors.Join(runErr, file.write(inv, res.Page(commandLine(inv.Args))))
}
