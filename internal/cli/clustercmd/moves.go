package clustercmd

import (
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type clusterMovesCmd struct {
	List   movesListCmd   `cmd:"" name:"list" aliases:"l" default:"1" help:"List the running replica moves (default)."`
	Cancel movesCancelCmd `cmd:"" name:"cancel" help:"Cancel a partition's move, and keep its replicas where they were."`
}

type movesListCmd struct{}

// Run lists the running moves.
func (*movesListCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("list replica moves")
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	p, err := conn.Placement(inv.Ctx)
	if err != nil {
		return PlacementFailed(err, "list replica moves")
	}
	sheet := output.Sheet{
		Header: []string{"Partition", "From", "To", "Step", "Left to copy"}, Doc: apijson.MovesOf(p.Moves), None: "No replicas are being moved.",
	}
	for i := range p.Moves {
		m := &p.Moves[i]
		sheet.Rows = append(sheet.Rows, []string{movedGroup(m), render.NodeList(m.From), render.NodeList(m.To), moveStep(m),
			units.Size(m.BytesLeft)})
	}
	inv.Out.Sheet(sheet)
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

// PlacementFailed is failed for the commands that Iggy's server and the HTTP transport lack.
func PlacementFailed(err error, format string, args ...any) error {
	if core.NoExtension(err) {
		err = fmt.Errorf("the server does not support this; it requires Whippet 0.2 and a TCP, QUIC or WebSocket connection (%w)", err)
	}
	return core.Failed(err, format, args...)
}

// ReplicaMoveView is the document of a move that was started, finished or canceled.
type ReplicaMoveView struct {
	Stream    string `json:"stream"`
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition_id"`
	From      string `json:"from,omitempty"`
	To        string `json:"to,omitempty"`
	State     string `json:"state"`
}

type movesCancelCmd struct {
	core.TopicArgs `embed:""`
	Partition      uint32 `arg:"" name:"partition" help:"Partition ID."`
}

// Run cancels the move.
func (c *movesCancelCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("cancel the move of partition %d of %s", c.Partition, c.TopicArgs)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	if err := conn.CancelMove(inv.Ctx, c.Stream.Name(), c.Topic.Name(), c.Partition); err != nil {
		return PlacementFailed(err, "cancel the move of %s/%d", c.Path(), c.Partition)
	}
	inv.Out.Done(ReplicaMoveView{Stream: c.Stream.String(), Topic: c.Topic.String(), Partition: c.Partition, State: "canceled"},
		"Canceled the move of %s/%d", c.Path(), c.Partition)
	return nil
}

// DescribeMoves returns the end of a progress line: what the selected moves have left to copy, and which are stalled.
func DescribeMoves(moves []wire.Move, selected func(*wire.Move) bool) (text string) {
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
