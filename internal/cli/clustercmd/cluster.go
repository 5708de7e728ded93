package clustercmd

import (
	"strconv"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// Cmd groups the commands about the cluster.
type Cmd struct {
	Info        clusterInfoCmd        `cmd:"" name:"info" help:"Show the cluster ID, and each node's broker ID, addresses and rack."`
	Health      clusterHealthCmd      `cmd:"" name:"health" help:"Check the cluster's health, and list offline and under-replicated partitions."`
	Metadata    clusterMetadataCmd    `cmd:"" name:"metadata" aliases:"m" help:"List the nodes advertised to clients."`
	Status      clusterStatusCmd      `cmd:"" name:"status" aliases:"s" help:"Show node health, and the leader and replica lag of every partition."`
	Connections clusterConnectionsCmd `cmd:"" name:"connections" help:"List the clients of all nodes, with their users and groups."`
	Wait        clusterWaitCmd        `cmd:"" name:"wait" help:"Wait until all nodes are ready, for example during a rolling restart."`
	Moves       clusterMovesCmd       `cmd:"" name:"moves" help:"List or cancel replica moves."`
	RemoveNode  clusterRemoveNodeCmd  `cmd:"" name:"remove-node" help:"Move a node's replicas to the other nodes, and remove it from the cluster."`
	Scrub       clusterScrubCmd       `cmd:"" name:"scrub" help:"Verify all segments on disk now, and repair corrupt ones."`
	Transfer    clusterTransferCmd    `cmd:"" name:"transfer" help:"Temporarily transfer leadership of the metadata or of a partition to another node."`
}

type clusterMetadataCmd struct {
	core.ListMode `embed:""`
}

// Run lists the roster.
func (c *clusterMetadataCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("get cluster metadata in %s mode", c.Mode)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	roster, err := conn.ClusterMetadata(inv.Ctx)
	if err != nil {
		return core.Failed(err, "get the cluster's metadata")
	}
	sheet := rosterSheet(roster, c.List())
	if err := addKafkaPorts(inv, conn, &sheet); err != nil {
		return err
	}
	inv.Out.Line("Cluster name: %s", roster.Name)
	inv.Out.Sheet(sheet)
	return nil
}

func rosterSheet(r *wire.Roster, list bool) output.Sheet {
	port := func(p uint16) string {
		if p == 0 {
			return "-"
		}
		return strconv.Itoa(int(p))
	}
	s := output.Sheet{
		Header: []string{"Name", "IP", "TCP", "QUIC", "HTTP", "WebSocket", "Role", "Status"},
		Doc:    viewCluster(r), List: list, None: "No cluster nodes found!",
	}
	for _, n := range r.Nodes {
		s.Rows = append(s.Rows, []string{
			n.Name, n.IP, port(n.TCP), port(n.QUIC), port(n.HTTP), port(n.WebSocket), n.Role.String(), n.Status.String(),
		})
	}
	return s
}
