package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type clusterMovesCmd struct {
	List   movesListCmd   `cmd:"" name:"list" aliases:"l" default:"1" help:"List the running replica moves (default)."`
	Cancel movesCancelCmd `cmd:"" name:"cancel" help:"Cancel a partition's move, and keep its replicas where they were."`
}

type movesListCmd struct{}

// Run lists the running moves.
func (*movesListCmd) Run(inv *invocation) error {
	inv.out.Executing("list replica moves")
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	p, err := conn.Placement(inv.ctx)
	if err != nil {
		return placementFailed(err, "list replica moves")
	}
	sheet := output.Sheet{
		Header: []string{"Partition", "From", "To", "Step", "Left to copy"}, Doc: apijson.MovesOf(p.Moves), None: "No replicas are being moved.",
	}
	for i := range p.Moves {
		m := &p.Moves[i]
		sheet.Rows = append(sheet.Rows, []string{movedGroup(m), nodeList(m.From), nodeList(m.To), moveStep(m), units.Size(m.BytesLeft)})
	}
	inv.out.Sheet(sheet)
	return nil
}

// movedGroup names what a move moves.
func movedGroup(m *wire.Move) string {
	switch {
	case m.Kind == "metadata":
		return "(metadata)"
	case m.Kind != "partition":
		return fmt.Sprintf("(%s %d)", m.Kind, m.Partition)
	case m.Topic == "":
		return fmt.Sprintf("%d/%d/%d", m.StreamID, m.TopicID, m.Partition)
	}
	return fmt.Sprintf("%s/%s/%d", m.Stream, m.Topic, m.Partition)
}

func moveStep(m *wire.Move) string {
	if m.Stalled {
		return m.Step + " (stalled)"
	}
	return m.Step
}

func nodeList(names []string) string {
	if len(names) == 0 {
		return "-"
	}
	return strings.Join(names, ", ")
}

// placementFailed is failed for the commands that Iggy's server and the HTTP transport lack.
func placementFailed(err error, format string, args ...any) error {
	if noExtension(err) {
		err = fmt.Errorf("the server does not support this; it requires Whippet 0.2 and a TCP, QUIC or WebSocket connection (%w)", err)
	}
	return failed(err, format, args...)
}

// replicaMoveView is the document of a move that was started, finished or canceled.
type replicaMoveView struct {
	Stream    string `json:"stream"`
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition_id"`
	From      string `json:"from,omitempty"`
	To        string `json:"to,omitempty"`
	State     string `json:"state"`
}

type movesCancelCmd struct {
	topicArgs `embed:""`
	Partition uint32 `arg:"" name:"partition" help:"Partition ID."`
}

// Run cancels the move.
func (c *movesCancelCmd) Run(inv *invocation) error {
	inv.out.Executing("cancel the move of partition %d of %s", c.Partition, c.topicArgs)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	if err := conn.CancelMove(inv.ctx, c.Stream.name(), c.Topic.name(), c.Partition); err != nil {
		return placementFailed(err, "cancel the move of %s/%d", c.path(), c.Partition)
	}
	inv.out.Done(replicaMoveView{Stream: c.Stream.String(), Topic: c.Topic.String(), Partition: c.Partition, State: "canceled"},
		"Canceled the move of %s/%d", c.path(), c.Partition)
	return nil
}

type partitionMoveCmd struct {
	topicArgs `embed:""`
	Partition uint32 `arg:"" name:"partition" help:"Partition ID."`
	From      string `arg:"" name:"from" help:"Name of a node that has a replica of the partition."`
	To        string `arg:"" name:"to" help:"Name of a node that has none."`
	waitFlags `embed:""`
}

// Run starts the move and waits for it.
func (c *partitionMoveCmd) Run(inv *invocation) error {
	if err := c.check(); err != nil {
		return err
	}
	inv.out.Executing("move partition %d of %s from %s to %s", c.Partition, c.topicArgs, c.From, c.To)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	what := fmt.Sprintf("%s/%d from %s to %s", c.path(), c.Partition, c.From, c.To)
	if err := conn.MoveReplica(inv.ctx, c.Stream.name(), c.Topic.name(), c.Partition, c.From, c.To); err != nil {
		return placementFailed(err, "move %s", what)
	}
	doc := replicaMoveView{c.Stream.String(), c.Topic.String(), c.Partition, c.From, c.To, "started"}
	if c.NoWait {
		inv.out.Done(doc, "Started to move %s. \"whippet cluster moves\" shows the progress.", what)
		return nil
	}
	err = c.await(inv, "The move continues; \"whippet cluster moves\" shows it", func(ctx context.Context) (string, error) {
		t, err := conn.TopicPlacement(ctx, c.Stream.name(), c.Topic.name())
		if err != nil {
			return "", err
		}
		at := slices.IndexFunc(t.Partitions, func(p wire.PartitionPlacement) bool { return p.ID == c.Partition })
		if at < 0 {
			return "", wire.ErrPartitionNotFound
		}
		switch p := t.Partitions[at]; {
		case !slices.Contains(p.Replicas, c.To) || slices.Contains(p.Removing, c.To):
			return "", fmt.Errorf("the move was %w", errCanceled)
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
		return failed(err, "move %s", what)
	}
	doc.State = "finished"
	inv.out.Done(doc, "Moved %s", what)
	return nil
}

// describe returns the end of the command's progress line, with the way out if the move cannot continue.
func (c *partitionMoveCmd) describe(p *wire.Placement) string {
	stalled := false
	text := describeMoves(p.Moves, func(m *wire.Move) bool {
		selected := m.Partition == c.Partition && slices.Contains(m.To, c.To) && c.matches(m)
		stalled = stalled || selected && m.Stalled
		return selected
	})
	for _, name := range []string{c.From, c.To} {
		if n := findNode(p, name); n != nil && !n.Reachable {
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
	is := func(arg ident, id uint32, name string) bool {
		return arg.Identifier == wire.ID(id) || arg.Identifier == wire.Name(name)
	}
	return m.Kind == "partition" && is(c.Stream, m.StreamID, m.Stream) && is(c.Topic, m.TopicID, m.Topic)
}

// describeMoves returns the end of a progress line: what the selected moves have left to copy, and which are stalled.
func describeMoves(moves []wire.Move, selected func(*wire.Move) bool) (text string) {
	var left uint64
	var stalled []string
	for i := range moves {
		if m := &moves[i]; selected(m) {
			if left += m.BytesLeft; m.Stalled {
				stalled = append(stalled, fmt.Sprintf("%s (%s)", movedGroup(m), m.Step))
			}
		}
	}
	if left > 0 {
		text = "; " + units.Size(left) + " left in running copies"
	}
	if len(stalled) > 0 {
		text += "; stalled: " + strings.Join(stalled, ", ")
	}
	return text
}
