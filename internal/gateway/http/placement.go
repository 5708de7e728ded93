package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/wire"
)

type nodePlacement struct {
	Name      string `json:"name"`
	Zone      string `json:"zone"`
	State     string `json:"state"`
	Reachable bool   `json:"reachable"`
	Replicas  uint32 `json:"replicas"`
	Obstacle  string `json:"obstacle"`
}

func viewPlacement(p *wire.Placement) any {
	return struct {
		Nodes           []nodePlacement `json:"nodes"`
		Moves           []schema.Move   `json:"moves"`
		UnderReplicated uint32          `json:"under_replicated"`
	}{each(p.Nodes, func(n *wire.NodePlacement) nodePlacement { return nodePlacement(*n) }), schema.MovesOf(p.Moves), p.UnderReplicated}
}

// moveReplica starts to move a partition's replica to another node.
func moveReplica(c *call) error {
	var b struct{ From, To string }
	c.body(&b, "from", "to")
	return c.changePlacement(&wire.MoveReplica{
		Stream: c.stream(), Topic: c.topic(), Partition: c.number("partition_id"), From: b.From, To: b.To,
	})
}

func cancelMove(c *call) error {
	return c.changePlacement(&wire.MoveReplica{Stream: c.stream(), Topic: c.topic(), Partition: c.number("partition_id"), Cancel: true})
}

// removeNode starts to drain a node.
func removeNode(c *call) error {
	var b struct{ Dead, Discard bool }
	c.body(&b)
	return c.changePlacement(&wire.RemoveNode{Name: c.r.PathValue("node"), Dead: b.Dead, Discard: b.Discard})
}

func cancelRemoval(c *call) error {
	return c.changePlacement(&wire.RemoveNode{Name: c.r.PathValue("node"), Undo: true})
}

// changePlacement responds when the change has started.
func (c *call) changePlacement(q wire.Request) error {
	reply, err := ask[*wire.PlacementChange](c, q)
	if err != nil {
		return err
	}
	if reason := reply.Refusal; reason != "" {
		return &problem{http.StatusConflict, "placement_refused", reason}
	}
	return c.empty(http.StatusAccepted)
}
