package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type clusterScrubCmd struct {
	Node           string  `arg:"" optional:"" name:"node" help:"Name of the node. Default: all nodes."`
	Status         bool    `name:"status" help:"Only show the progress and the results."`
	Rate           *string `name:"rate" placeholder:"SIZE" help:"Limit what each node reads per second. Default: 64MiB."`
	core.WaitFlags `embed:""`
}

// Help is the long description of the command.
func (*clusterScrubCmd) Help() string {
	return "Each node reads all its segments from disk, and repairs corrupt ones from other replicas or the object store. " +
		"A pass that is running starts over. The exit code is 1 if a segment stays damaged or a node does not answer."
}

// Run starts a pass and waits for it, or shows the status.
func (c *clusterScrubCmd) Run(inv *core.Invocation) error {
	opts, err := c.options()
	if err != nil {
		return err
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	var nodes []wire.NodeScrub
	if c.Status {
		nodes, err = conn.ScrubStatus(inv.Ctx, c.Node)
	} else if nodes, err = conn.StartScrub(inv.Ctx, opts); err == nil && !c.NoWait {
		err = c.awaitPass(inv, conn, nodes)
	}
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return errors.New(refusal.Reason)
	} else if core.NoExtension(err) {
		return errors.New("the scrub needs Whippet 0.4 or later on every node")
	} else if err != nil {
		return core.Failed(err, "scrub the cluster")
	}
	inv.Out.Sheet(scrubSheet(nodes))
	return scrubVerdict(nodes)
}

func (c *clusterScrubCmd) options() (o client.ScrubOptions, err error) {
	if c.Status && (c.Rate != nil || c.WaitFlags != core.WaitFlags{}) {
		return o, core.BadUsage("--status cannot be combined with --rate, --no-wait or --limit")
	}
	if o.Node = c.Node; c.Rate != nil {
		if o.Rate, err = units.ParseSize(strings.TrimSuffix(*c.Rate, "/s")); err != nil || o.Rate == 0 {
			return o, core.BadUsage("--rate must be a size above 0, such as 64MiB")
		}
	}
	return o, c.Check()
}

// awaitPass updates the nodes that have started a pass, until all of them have finished it.
func (c *clusterScrubCmd) awaitPass(inv *core.Invocation, conn *client.Client, nodes []wire.NodeScrub) error {
	return c.Await(inv, `The scrub continues: see "whippet cluster scrub --status"`, func(ctx context.Context) (string, error) {
		current, err := conn.ScrubStatus(ctx, c.Node)
		if err != nil {
			return "", err
		}
		var progress []string
		for i := range nodes {
			n := &nodes[i]
			switch at := slices.IndexFunc(current, func(o wire.NodeScrub) bool { return o.Node == n.Node }); {
			case !n.Running:
			case at < 0, current[at].Error == "" && !current[at].Running && current[at].LastCompleted == n.LastCompleted:
				*n = wire.NodeScrub{Node: n.Node, Error: "interrupted"} // it was removed, or has restarted without its progress
			case current[at].Error != "":
				return "", fmt.Errorf("%s: %s", n.Node, current[at].Error)
			default:
				if *n = current[at]; n.Running {
					progress = append(progress, n.Node+": "+scrubProgress(n))
				}
			}
		}
		return strings.Join(progress, "; "), nil
	})
}

func scrubProgress(n *wire.NodeScrub) string {
	if n.TotalBytes == 0 {
		return "starting"
	}
	return fmt.Sprintf("%s of %s", units.Size(n.VerifiedBytes), units.Size(n.TotalBytes))
}

func scrubSheet(nodes []wire.NodeScrub) output.Sheet {
	s := output.Sheet{
		Header: []string{"Node", "State", "Verified", "Last completed", "Repairs since start", "Damaged segments"},
		Doc:    apijson.ScrubStatusOf(nodes),
	}
	for _, n := range nodes {
		if n.Error != "" {
			s.Rows = append(s.Rows, []string{n.Node, n.Error, "-", "-", "-", "-"})
			continue
		}
		state, verified, last := "idle", units.Size(n.VerifiedBytes), "never"
		if n.Running {
			state, verified = "running at "+units.Size(n.Rate)+"/s", scrubProgress(&n)
		}
		if n.LastCompleted != 0 {
			last = units.TimeZoned(n.LastCompleted)
		}
		s.Rows = append(s.Rows, []string{n.Node, state, verified, last, fmt.Sprint(n.Repaired), fmt.Sprint(n.DamagedSegments)})
	}
	return s
}

func scrubVerdict(nodes []wire.NodeScrub) error {
	var problems []string
	for _, n := range nodes {
		if n.Error != "" {
			problems = append(problems, n.Node+": "+n.Error)
		} else if n.DamagedSegments > 0 {
			problems = append(problems, n.Node+" has "+render.Plural(n.DamagedSegments, "damaged segment"))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return core.WithAdvice(strings.Join(problems, "; "), `Run "whippet cluster health" for details.`)
}
