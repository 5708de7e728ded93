package kubernetescmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/clustercmd"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/kubernetes"
	"github.com/whippetmq/whippet/wire"
)

// drainLoginLimit allows for the rotation of a password.
const drainLoginLimit = 3 * time.Minute

type kubernetesDrainCmd struct {
	podsFlag `embed:""`
	Prefix   kubernetes.Prefix `name:"prefix" required:"" placeholder:"TEXT" help:"The names of the pods, without their ordinals."`
	Nodes    int               `name:"nodes" required:"" placeholder:"N" help:"The new number of pods."`
	Limit    time.Duration     `name:"limit" placeholder:"DURATION" help:"Stop waiting and fail after this long. Default: no limit."`

	RequireCluster bool `name:"require-cluster" help:"Fail if the cluster cannot be asked, even if no running pod is to be deleted."`
	KeepOthers     bool `name:"keep-others" help:"Stop draining the nodes whose pods stay."`
}

// isSurplus reports whether a pod, or its node, is beyond the new size.
func (c *kubernetesDrainCmd) isSurplus(name string) bool {
	ordinal, ok := c.Prefix.Ordinal(name)
	return ok && ordinal >= c.Nodes
}

// Run asks the cluster for its nodes, because the job may be older than they are. If no running pod is to be deleted, an unreachable
// cluster does not fail the job: the operation may be its repair.
func (c *kubernetesDrainCmd) Run(inv *core.Invocation) error {
	if c.Nodes < 1 {
		return core.BadUsage("--nodes must be at least 1")
	}
	pods, err := c.pods(inv)
	if err != nil {
		return err
	}
	required := c.RequireCluster || slices.ContainsFunc(pods, c.isSurplus)
	if len(pods) == 0 && !required {
		inv.Out.Line("No pod is running, so there is nothing to drain.")
		return nil
	}
	var limit time.Duration
	if required {
		limit = drainLoginLimit
	}
	var p *wire.Placement
	conn, err := connectDuringRotation(inv, limit)
	if err == nil {
		p, err = conn.Placement(inv.Ctx)
	}
	if err != nil && !required && inv.Ctx.Err() == nil {
		inv.Out.Line("No pod is to be deleted, and the cluster cannot be asked for its nodes: %v", err)
		return nil
	}
	if err != nil {
		return clustercmd.PlacementFailed(err, "list the nodes")
	}
	return c.drain(inv, conn, p.Nodes)
}

// drain ignores nodes that join later: the job may outlive its operation, and the next one may add them.
func (c *kubernetesDrainCmd) drain(inv *core.Invocation, conn *client.Client, nodes []wire.NodePlacement) error {
	d := surplusDrain{conn: conn}
	for _, n := range nodes {
		_, isPod := c.Prefix.Ordinal(n.Name)
		if c.isSurplus(n.Name) {
			d.surplus = append(d.surplus, n.Name)
		} else if c.KeepOthers && isPod && n.State == "draining" {
			err := conn.RemoveNode(inv.Ctx, wire.RemoveNode{Name: n.Name, Undo: true})
			if err != nil {
				inv.Warn("%s is still being removed, and joins again when you delete its pod: %v", n.Name, err)
			}
		}
	}
	const resume = `The drain continues: repeat the operation, or keep each node with "whippet cluster remove-node NAME --undo"`
	err := core.WaitFlags{Limit: c.Limit}.Await(inv, resume, d.step)
	if err != nil {
		return clustercmd.PlacementFailed(err, "drain the nodes")
	}
	if d.refusal != nil {
		return d.undo(inv.Ctx)
	}
	inv.Out.Line("The cluster has no node beyond %s.", c.Prefix.Pod(c.Nodes-1))
	return nil
}

// surplusDrain removes all surplus nodes together, so that no replica moves twice.
type surplusDrain struct {
	surplus []string
	conn    *client.Client

	started []string // the nodes whose drain it has started, and that have not left yet
	refusal error    // ends the drain
}

// step starts the drains that are missing, and describes the progress. It returns "" when they have ended, or one is refused.
func (d *surplusDrain) step(ctx context.Context) (string, error) {
	p, err := d.conn.Placement(ctx)
	if err != nil {
		return "", err
	}
	d.started = slices.DeleteFunc(d.started, func(name string) bool { return clustercmd.FindNode(p, name) == nil })
	var progress []string
	for _, n := range p.Nodes {
		if !slices.Contains(d.surplus, n.Name) {
			continue
		}
		text := "Starting to drain " + n.Name
		if n.State == "draining" || slices.Contains(d.started, n.Name) {
			text, err = clustercmd.DrainProgress(p, n.Name)
		} else {
			err = d.start(ctx, n)
		}
		if err != nil || d.refusal != nil {
			return "", err
		}
		progress = append(progress, text)
	}
	return strings.Join(progress, ". "), nil
}

// start rebuilds the replicas of a node that is down from the others. The cluster refuses that if a partition would be lost. It also
// refuses a node that has just stopped or started, which the next step tries again.
func (d *surplusDrain) start(ctx context.Context, n wire.NodePlacement) error {
	refusal := d.conn.RemoveNode(ctx, wire.RemoveNode{Name: n.Name, Dead: !n.Reachable})
	if refusal == nil {
		d.started = append(d.started, n.Name)
	}
	if !errors.Is(refusal, client.ErrRefused) {
		return refusal
	}
	p, err := d.conn.Placement(ctx)
	if err != nil {
		return err
	}
	if now := clustercmd.FindNode(p, n.Name); now != nil && now.Reachable == n.Reachable {
		d.refusal = core.Failed(refusal, "remove node %s", n.Name)
	}
	return nil
}

// undo keeps the other nodes too, since their pods will stay. It returns the refusal.
func (d *surplusDrain) undo(ctx context.Context) error {
	for _, name := range d.started {
		err := d.conn.RemoveNode(ctx, wire.RemoveNode{Name: name, Undo: true})
		if err != nil {
			return fmt.Errorf("%w. The drain of %s could not be stopped: %v", d.refusal, name, err)
		}
	}
	return d.refusal
}
