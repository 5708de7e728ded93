package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/kubernetes"
	"github.com/whippetmq/whippet/wire"
)

// drainLoginLimit allows for the rotation of a password.
const drainLoginLimit = 3 * time.Minute

type kubernetesDrainCmd struct {
	podsFlag    `embed:""`
	StatefulSet kubernetes.StatefulSet `name:"statefulset" required:"" placeholder:"NAME" help:"Name of the StatefulSet."`
	Nodes       int                    `name:"nodes" required:"" placeholder:"N" help:"Its new number of pods."`
	Limit       time.Duration          `name:"limit" placeholder:"DURATION" help:"Stop waiting and fail after this long. Default: no limit."`
}

// isSurplus reports whether a pod, or its node, is beyond the new size.
func (c *kubernetesDrainCmd) isSurplus(name string) bool {
	ordinal, ok := c.StatefulSet.Ordinal(name)
	return ok && ordinal >= c.Nodes
}

// Run asks the cluster for its nodes, because the job may be older than they are. If no pod is to be deleted, an unreachable cluster
// does not fail the job: the operation may be its repair.
func (c *kubernetesDrainCmd) Run(inv *invocation) error {
	if c.Nodes < 1 {
		return badUsage("--nodes must be at least 1")
	}
	pods, err := c.pods(inv)
	if err != nil {
		return err
	}
	if len(pods) == 0 {
		inv.out.Line("No pod is running, so there is nothing to drain.")
		return nil
	}
	deletesPods := slices.ContainsFunc(pods, c.isSurplus)
	var limit time.Duration
	if deletesPods {
		limit = drainLoginLimit
	}
	conn, err := inv.connectDuringRotation(limit)
	if err != nil && !deletesPods && inv.ctx.Err() == nil {
		inv.out.Line("No pod is to be deleted, and the cluster cannot be asked for its nodes: %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	return c.drain(inv, conn)
}

func (c *kubernetesDrainCmd) drain(inv *invocation, conn *client.Client) error {
	d := surplusDrain{isSurplus: c.isSurplus, conn: conn}
	const resume = `The drain continues: repeat the operation, or keep each node with "whippet cluster remove-node NAME --undo"`
	err := waitFlags{Limit: c.Limit}.await(inv, resume, d.step)
	if err != nil {
		return placementFailed(err, "drain the nodes")
	}
	if d.refusal != nil {
		return d.undo(inv.ctx)
	}
	inv.out.Line("The cluster has no node beyond %s.", c.StatefulSet.Pod(c.Nodes-1))
	return nil
}

// surplusDrain removes all surplus nodes together, so that no replica moves twice.
type surplusDrain struct {
	isSurplus func(node string) bool
	conn      *client.Client

	started []string // the nodes whose drain it has started, and that have not left yet
	refusal error    // ends the drain
}

// step starts the drains that are missing, and describes the progress. It returns "" when they have ended, or one is refused.
func (d *surplusDrain) step(ctx context.Context) (string, error) {
	p, err := d.conn.Placement(ctx)
	if err != nil {
		return "", err
	}
	d.started = slices.DeleteFunc(d.started, func(name string) bool { return findNode(p, name) == nil })
	var progress []string
	for _, n := range p.Nodes {
		if !d.isSurplus(n.Name) {
			continue
		}
		text := "Starting to drain " + n.Name
		if n.State == "draining" || slices.Contains(d.started, n.Name) {
			text, err = drainProgress(p, n.Name)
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
	if now := findNode(p, n.Name); now != nil && now.Reachable == n.Reachable {
		d.refusal = failed(refusal, "remove node %s", n.Name)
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
