package benchcmd

import (
	"fmt"
	"os"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/ops/bench"
	"github.com/whippetmq/whippet/wire"
)

// benchNodeCmd measures the resource usage of an idle node.
type benchNodeCmd struct {
	Starts     int    `name:"starts" default:"5" placeholder:"N" help:"Number of times to start an empty node (${default})."`
	Idle       string `name:"idle" default:"10s" placeholder:"TIME" help:"How long to observe an idle node (${default})."`
	Partitions uint32 `name:"partitions" default:"1000" placeholder:"N" help:"Number of idle partitions; 0 skips the measurement (${default})."`
	PerTopic   uint32 `name:"partitions-per-topic" default:"1000" placeholder:"N" help:"Number of those partitions in each topic (${default})."`
	Segments   string `name:"segments" default:"10GB" placeholder:"SIZE" help:"Number of messages in the crash recovery measurement; 0 skips it (${default})."`
	Topics     int    `name:"topics" default:"10000" placeholder:"N" help:"Number of topics, with a tenth as many users, in the metadata recovery measurement; 0 skips it (${default})."`
	Groups     int    `name:"groups" default:"10000" placeholder:"N" help:"Number of consumer groups in the group recovery measurement; 0 skips it (${default})."`
	Data       string `name:"data" placeholder:"DIR" help:"Data directory; cleaned up afterwards. Default: a temporary directory."`

	turnFlags `embed:""`
}

// Run measures.
func (c *benchNodeCmd) Run(inv *core.Invocation) error {
	idle, err := units.ParseDuration(c.Idle)
	if err != nil || idle == 0 {
		return core.BadUsage("--idle %q must be a positive duration, such as 10s", c.Idle)
	}
	segments, err := units.ParseSize(c.Segments)
	if err != nil {
		return core.BadUsage("--segments: %v", err)
	}
	if c.Starts < 1 {
		return core.BadUsage("--starts must be 1 or more")
	}
	if c.PerTopic < 1 || c.PerTopic > wire.MaxPartitionsPerTopic {
		return core.BadUsage("--partitions-per-topic must be from 1 to %d", wire.MaxPartitionsPerTopic)
	}
	rounds, err := c.turns()
	if err != nil {
		return err
	}
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the whippet executable: %w", err)
	}
	n := &bench.NodeCost{
		Executable: exe, Dir: c.Data, Starts: c.Starts, Idle: time.Duration(idle) * time.Microsecond, Partitions: c.Partitions,
		Segments: segments, Topics: c.Topics, Groups: c.Groups, Progress: progressWriter(inv), TopicPartitions: c.PerTopic,
		Kafka: c.Program == "", // the other build may be too old for it
	}
	if c.Program != "" {
		return comparePrograms(inv, "bench node", c.nodeFlags, rounds, nil, func(executable string) ([]bench.Metric, error) {
			n.Executable = executable
			rows, err := n.Run(inv.Ctx)
			return bench.NodeMetrics(rows), err
		})
	}
	inv.Out.Executing("bench node")
	if err := touchMemory(inv, c.nodeFlags); err != nil {
		return err
	}
	rows, runErr := n.Run(inv.Ctx)
	if len(rows) > 0 {
		t := bench.NodeTable(rows)
		inv.Out.Sheet(output.Sheet{Header: t.Header, Rows: t.Rows, Doc: rows})
	}
	return runErr
}
