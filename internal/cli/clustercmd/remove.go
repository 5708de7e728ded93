package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/wire"
)

type clusterRemoveNodeCmd struct {
	Node               string `arg:"" name:"node" help:"Name of the node."`
	Dead               bool   `name:"dead" help:"The node is down and will not return: rebuild its replicas from the other nodes."`
	Discard            bool   `name:"discard" help:"With --dead, accept the loss of partitions whose only replica was on the node. They start again empty."`
	Undo               bool   `name:"undo" help:"Stop draining the node, and keep it in the cluster."`
	IfExists           bool   `name:"if-exists" help:"Succeed if the cluster has no such node."`
	core.WaitFlags     `embed:""`
	review.ConfirmFlag `embed:""`
}

// removalView is the document of "cluster remove-node".
type removalView struct {
	Node  string `json:"node"`
	State string `json:"state"` // draining, removed, active (after --undo) or absent (with --if-exists)
}

func (c *clusterRemoveNodeCmd) check() error {
	switch {
	case c.Discard && !c.Dead:
		return core.BadUsage("--discard requires --dead: a running node is drained without data loss")
	case c.Undo && c.Dead:
		return core.BadUsage("--undo and --dead are mutually exclusive")
	}
	return c.WaitFlags.Check()
}

// Run drains the node and waits until it has left. The cluster does the work, so the command can be interrupted and repeated.
func (c *clusterRemoveNodeCmd) Run(inv *core.Invocation) error {
	if err := c.check(); err != nil {
		return err
	}
	action := "remove node " + c.Node
	if c.Undo {
		action = "stop draining node " + c.Node
	}
	inv.Out.Executing("%s", action)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	p, err := conn.Placement(inv.Ctx)
	switch {
	case err != nil:
		return PlacementFailed(err, "%s", action)
	case FindNode(p, c.Node) != nil:
	case c.IfExists:
		inv.Out.Done(removalView{c.Node, "absent"}, "%s is not in the cluster", c.Node)
		return nil
	default:
		var names []string
		for _, n := range p.Nodes {
			names = append(names, n.Name)
		}
		return fmt.Errorf("node %q not found: the cluster has %s", c.Node, strings.Join(names, ", "))
	}
	if c.Discard {
		if err := c.Confirm(inv, "Remove %s, and delete all records of the partitions that only it holds?", c.Node); err != nil {
			return err
		}
	}
	if err := conn.RemoveNode(inv.Ctx, wire.RemoveNode{Name: c.Node, Dead: c.Dead, Discard: c.Discard, Undo: c.Undo}); err != nil {
		return core.Failed(err, "%s", action)
	}
	inv.Unpin()
	switch {
	case c.Undo:
		inv.Out.Done(removalView{c.Node, "active"}, "%s stays in the cluster", c.Node)
		return nil
	case c.NoWait:
		inv.Out.Done(removalView{c.Node, "draining"}, "Started to drain %s. \"whippet cluster status\" shows the progress.", c.Node)
		return nil
	}
	const resume = "The drain continues: repeat the command to wait for it, or add --undo to stop it"
	err = c.Await(inv, resume, func(ctx context.Context) (string, error) {
		p, err := conn.Placement(ctx)
		if err != nil {
			return "", err
		}
		return DrainProgress(p, c.Node)
	})
	if err != nil {
		return core.Failed(err, "%s", action)
	}
	inv.Out.Done(removalView{c.Node, "removed"}, "Removed %s from the cluster. Its data directory can be deleted.", c.Node)
	return nil
}

func FindNode(p *wire.Placement, name string) *wire.NodePlacement {
	if at := slices.IndexFunc(p.Nodes, func(n wire.NodePlacement) bool { return n.Name == name }); at >= 0 {
		return &p.Nodes[at]
	}
	return nil
}

// DrainProgress describes the drain of a node. It returns "" when the node has left.
func DrainProgress(p *wire.Placement, name string) (string, error) {
	node := FindNode(p, name)
	if node == nil {
		return "", nil
	}
	if node.State != "draining" {
		return "", fmt.Errorf("the drain was %w", core.ErrCanceled)
	}
	text := fmt.Sprintf("Draining %s: %s left", name, render.Plural(node.Replicas, "replica"))
	text += DescribeMoves(p.Moves, func(m *wire.Move) bool { return slices.Contains(m.From, name) })
	if node.Obstacle != "" {
		text += "; " + node.Obstacle
	}
	return text, nil
}
