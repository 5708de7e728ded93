package clustercmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// clientIdentityView is what a Whippet server adds to a connection.
type clientIdentityView struct {
	Node            string   `json:"node,omitempty"`
	User            string   `json:"user,omitempty"`
	KafkaClientID   string   `json:"kafka_client_id,omitempty"`
	SoftwareName    string   `json:"software_name,omitempty"`
	SoftwareVersion string   `json:"software_version,omitempty"`
	GroupNames      []string `json:"group_names,omitempty"`
}

func viewIdentity(c *wire.Connection) clientIdentityView {
	return clientIdentityView{c.Node, c.User, c.KafkaClientID, c.SoftwareName, c.SoftwareVersion, c.Groups}
}

func softwareText(c *wire.Connection) string {
	return strings.TrimSpace(c.SoftwareName + " " + c.SoftwareVersion)
}

// nodeConnections returns the connections of the node that conn uses. The result has no Node if the server has only Iggy's list.
func nodeConnections(inv *core.Invocation, conn *client.Client) (*wire.Connections, error) {
	list, err := conn.Connections(inv.Ctx)
	if err == nil {
		here := slices.DeleteFunc(list.Connections, func(c wire.Connection) bool { return c.Node != list.Node })
		return &wire.Connections{Node: list.Node, Connections: here}, nil
	}
	if !core.NoExtension(err) && !errors.Is(err, wire.ErrUnauthorized) { // Iggy's command reports the denial that scripts know
		return nil, err
	}
	clients, err := conn.Clients(inv.Ctx)
	list = new(wire.Connections)
	for _, c := range clients {
		list.Connections = append(list.Connections, wire.Connection{Client: c})
	}
	return list, err
}

type clusterConnectionsCmd struct {
	core.ListMode `embed:""`
}

// Run is "client list --all".
func (c *clusterConnectionsCmd) Run(inv *core.Invocation) error {
	inv.Out.Unannounced = true
	return (&clientListCmd{All: true, ListMode: c.ListMode}).Run(inv)
}

type clientListCmd struct {
	All           bool `name:"all" help:"List the connections of all nodes."`
	core.ListMode `embed:""`
}

// Run lists the connections. Without --all, a pipe gets the columns of Iggy's CLI.
func (c *clientListCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("list clients in %s mode", c.Mode)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	var list *wire.Connections
	if c.All {
		list, err = conn.Connections(inv.Ctx)
		err = core.NeedsKafkaNames(err)
	} else {
		list, err = nodeConnections(inv, conn)
	}
	if err != nil {
		return core.Failed(err, "list clients")
	}
	sheet := output.Sheet{
		Header: []string{"Client ID", "User ID", "Address", "Transport", "Consumer Groups"}, List: c.List(), None: "No clients found!",
	}
	detailed := c.All || inv.Out.Terse && list.Node != ""
	if detailed {
		sheet.Header = []string{"Node", "ID", "User", "Address", "Transport", "client.id", "Software", "Consumer Groups"}
	}
	views := []clientView{}
	for _, cl := range list.Connections {
		v := viewClient(cl.Client)
		v.clientIdentityView = viewIdentity(&cl)
		row := []string{fmt.Sprint(cl.ID), "", cl.Address, cl.Transport.String(), fmt.Sprint(cl.ConsumerGroupsCount)}
		if detailed {
			row = []string{cl.Node, row[0], cl.User, row[2], row[3], cl.KafkaClientID, softwareText(&cl), strings.Join(cl.Groups, ", ")}
		} else if cl.UserID != wire.NoUser {
			row[1] = userText(cl.UserID)
		}
		views, sheet.Rows = append(views, v), append(sheet.Rows, row)
	}
	sheet.Doc = views
	if inv.Out.Sheet(sheet); len(list.Unreachable) > 0 {
		return fmt.Errorf("the connections of %s are missing: no response", strings.Join(list.Unreachable, ", "))
	}
	return nil
}

// showClient prints a connection. That of a Kafka client has its client.id, software and groups.
func showClient(inv *core.Invocation, conn *client.Client, cl *wire.ClientDetails) error {
	rows, v := clientRows(cl), viewClientDetails(cl)
	if cl.Transport == wire.TransportKafka {
		list, err := nodeConnections(inv, conn)
		if err != nil {
			return core.Failed(err, "get client %d", cl.ID)
		}
		if i := slices.IndexFunc(list.Connections, func(c wire.Connection) bool { return c.ID == cl.ID }); i >= 0 && list.Node != "" {
			c := &list.Connections[i]
			v.Groups, v.clientIdentityView = c.ConsumerGroupsCount, viewIdentity(c)
			rows = append(rows[:4], []string{"Consumer Groups Count", fmt.Sprint(v.Groups)},
				[]string{"Kafka Groups", strings.Join(c.Groups, ", ")}, []string{"client.id", c.KafkaClientID}, []string{"Software", softwareText(c)})
		}
	}
	inv.Out.Details("Property", "Value", rows, v)
	return nil
}
