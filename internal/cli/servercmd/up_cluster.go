package servercmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// upHeartbeatTimeout is empty in a release. Tests set it with the linker's -X flag, so that a stall of the machine moves no leader.
var upHeartbeatTimeout string

// cluster starts several nodes and waits for Ctrl-C.
func (c *UpCmd) cluster(inv *core.Invocation, cfg localnode.ClusterConfig) error {
	if upHeartbeatTimeout != "" {
		cfg.Settings += fmt.Sprintf("\ncluster.heartbeat_timeout = %q", upHeartbeatTimeout)
	}
	cfg.Dir, cfg.Nodes, cfg.Growth, cfg.BasePort = c.Data, c.founders, c.growth, c.BasePort
	started, err := startClusterWithConsole(inv.Ctx, cfg)
	if err != nil {
		return err
	}
	var doc ReadyDocument
	for _, n := range started.Nodes() {
		doc.Nodes = append(doc.Nodes, NodeInfo{
			Name: n.Name(), PID: n.PID(), Addresses: n.Addresses(), Data: n.Data(), Restart: n.Restart(),
		})
	}
	c.customPassword = started.HasCustomPassword()
	c.offerToCLI(inv, doc.Nodes...)
	defer forgetLocalServer(inv, c.Data)
	if err := c.applyFile(inv, doc.Nodes...); err != nil {
		return errors.Join(err, started.Stop())
	}
	if c.ReadyFile != "" {
		if err := WriteJSONFile(c.ReadyFile, doc); err != nil {
			return errors.Join(fmt.Errorf("write the ready file: %w", err), started.Stop())
		}
	}
	if c.customPassword {
		_, _ = fmt.Fprintf(inv.Stderr, "Note: the root password of %s is not %s; log in with the password that it was created with.\n",
			c.Data, core.LocalPassword)
	}
	c.tellCluster(inv, doc)
	return c.wait(inv, started.Nodes())
}

// tellCluster prints how to use the cluster.
func (c *UpCmd) tellCluster(inv *core.Invocation, doc ReadyDocument) {
	if inv.Out.JSON {
		inv.Out.Document(doc)
		return
	}
	var nodes strings.Builder
	for _, n := range doc.Nodes {
		fmt.Fprintf(&nodes, "    %s   %s   process %-8d %s.log\n", n.Name, n.TCP, n.PID, n.Data)
	}
	addresses := make([]string, len(doc.Nodes))
	for i, n := range doc.Nodes {
		addresses[i] = n.TCP
	}
	connect := kafkaBootstrap(doc.Nodes...) + registryLine(doc.Nodes...) + "\n" + c.console(&doc.Nodes[0]) + "\n" +
		connectionStrings(addresses...)
	w := invokedAs() + c.cliFlags
	last := doc.Nodes[len(doc.Nodes)-1]
	inv.Out.Line(`Whippet is running, a cluster of %[1]s:

%[2]s
%[3]s

Send a first record, read it back, and see where the partitions' leaders are:

    %[4]s topic create greetings -p 6 --if-not-exists
    echo 'hello, world' | %[4]s topic produce greetings
    %[4]s topic consume greetings -o :end
    %[4]s cluster status

To try a failover, kill a node, repeat those commands, and restart it:

    kill -9 %[5]d
    %[6]s

Ctrl-C stops the cluster.`, render.Plural(uint32(len(doc.Nodes)), "node"), nodes.String(), connect, w, last.PID, last.Restart)
}
