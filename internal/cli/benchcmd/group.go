package benchcmd

import (
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/bench"
)

// benchGroupCmd measures consumer groups.
type benchGroupCmd struct {
	Members    int    `name:"members" default:"50" placeholder:"N" help:"Group size in the rebalance measurement (${default})."`
	Partitions uint32 `name:"partitions" default:"500" placeholder:"N" help:"Number of partitions (${default})."`
	Messages   int    `name:"messages" default:"2000000" placeholder:"N" help:"Number of 100-byte messages read by four group members, and by four standalone consumers (${default})."`
	Data       string `name:"data" placeholder:"DIR" help:"Data directory; cleaned up afterwards. Default: a temporary directory."`

	turnFlags `embed:""`
}

// Run measures.
func (c *benchGroupCmd) Run(inv *core.Invocation) error {
	if c.Members < 2 || c.Partitions < uint32(c.Members) {
		return core.BadUsage("--members must be 2 or more, and --partitions at least as many")
	}
	if c.Messages < 1000 {
		return core.BadUsage("--messages must be 1000 or more")
	}
	g := &bench.GroupCost{Dir: c.Data, Members: c.Members, Partitions: c.Partitions, Messages: c.Messages, Progress: progressWriter(inv)}
	return c.run(inv, "bench group", func(executable string) ([]bench.Metric, error) {
		g.Executable = executable
		return g.Run(inv.Ctx)
	})
}
