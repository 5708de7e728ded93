package partitioncmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/cli/clustercmd"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

type partitionMoveCmd struct {
	core.TopicArgs `embed:""`
	Partition      uint32 `arg:"" name:"partition" help:"Partition ID."`
	From           string `arg:"" name:"from" help:"Name of a node that has a replica of the partition."`
	To             string `arg:"" name:"to" help:"Name of a node that has none."`
	core.WaitFlags `embed:""`
}

// Run starts the move and waits for it.
func (c *partitionMoveCmd) Run(inv *core.Invocation) error {
	if err := c.Check(); err != nil {
		return err
	}
	inv.Out.Executing("move partition %d of %s from %s to %s", c.Partition, c.TopicArgs, c.From, c.To)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	what := fmt.Sprintf("%s/%d from %s to %s", c.Path(), c.Partition, c.From, c.To)
	if err := conn.MoveReplica(inv.Ctx, c.Stream.Name(), c.Topic.Name(), c.Partition, c.From, c.To); err != nil {
		return clustercmd.PlacementFailed(err, "move %s", what)
	}
	doc := clustercmd.ReplicaMoveView{Stream: c.Stream.String(), Topic: c.Topic.String(), Partition: c.Partition, From: c.From, To: c.To,
		State: "started"}
	if c.NoWait {
		inv.Out.Done(doc, "Started to move %s. \"whippet cluster moves\" shows the progress.", what)
		return nil
	}
	err = c.Await(inv, "The move continues; \"whippet cluster moves\" shows it", func(ctx context.Context) (string, error) {
		t, err := conn.TopicPlacement(ctx, c.Stream.Name(), c.Topic.Name())
		if err != nil {
			return "", err
		}
		at := slices.IndexFunc(t.Partitions, func(p wire.PartitionPlacement) bool { return p.ID == c.Partition })
		if at < 0 {
			return "", wire.ErrPartitionNotFound
		}
		switch p := t.Partitions[at]; {
		case !slices.Contains(p.Replicas, c.To) || slices.Contains(p.Removing, c.To):
			return "", fmt.Errorf("the move was %w", core.ErrCanceled)
		case !slices.Contains(p.Adding, c.To):
			return "", nil
		}
		all, err := conn.Placement(ctx)
		if err != nil {
			return "", err
		}
		return "Moving " + what + c.describe(all), nil
	})
	if err != nil {
		return core.Failed(err, "move %s", what)
	}
	doc.State = "finished"
	inv.Out.Done(doc, "Moved %s", what)
	return nil
}

// describe returns the end of the command's progress line, with the way out if the move cannot continue.
func (c *partitionMoveCmd) describe(p *wire.Placement) string {
	stalled := false
	text := clustercmd.DescribeMoves(p.Moves, func(m *wire.Move) bool {
		selected := m.Partition == c.Partition && slices.Contains(m.To, c.To) && c.matches(m)
		stalled = stalled || selected && m.Stalled
		return selected
	})
	for _, name := range []string{c.From, c.To} {
		if n := clustercmd.FindNode(p, name); n != nil && !n.Reachable {
			return text + "; " + name + " is unreachable: start or replace it"
		}
	}
	if stalled {
		text += `; the logs of its nodes have the cause, and "whippet cluster moves cancel" abandons the move`
	}
	return text
}

// matches reports whether a move is one of the command's topic.
func (c *partitionMoveCmd) matches(m *wire.Move) bool {
	is := func(arg core.Ident, id uint32, name string) bool {
		return arg.Identifier == wire.ID(id) || arg.Identifier == wire.Name(name)
	}
	return m.Kind == "partition" && is(c.Stream, m.StreamID, m.Stream) && is(c.Topic, m.TopicID, m.Topic)
}

type movePrimaryCmd struct {
	core.TopicArgs `embed:""`
	Partition      uint32 `arg:"" name:"partition" help:"Partition ID."`
	Node           string `arg:"" optional:"" name:"node" help:"Name of the target node. Default: the most up-to-date follower."`
}

// Run moves the primary and makes the node the partition's preferred one.
func (c *movePrimaryCmd) Run(inv *core.Invocation) error {
	if _, err := inv.Connect(); err != nil { // before the arguments are copied, because it resolves them
		return err
	}
	return clustercmd.MovePartition(inv, c.TopicArgs, c.Partition, c.Node, true)
}
