package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type clusterInfoCmd struct {
	Node string `arg:"" optional:"" name:"node" help:"Show this node's disk use per topic, and the settings that differ from their defaults."`
}

// Run shows the cluster or one node.
func (c *clusterInfoCmd) Run(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	info, err := conn.ClusterInfo(inv.Ctx, wire.GetClusterInfo{Node: c.Node})
	switch {
	case errors.Is(err, client.ErrNotFound):
		return core.WithAdvice(fmt.Sprintf("node %s not found", c.Node), "Run \"whippet cluster info\" to see the names of the nodes.")
	case err != nil:
		return core.Failed(core.NeedsKafkaNames(err), "describe the cluster")
	case c.Node != "":
		return showNode(inv.Out, apijson.DescribedNodeOf(info, c.Node))
	}
	v := apijson.ClusterInfoOf(info)
	inv.Out.Line("Cluster name: %s", v.Name)
	inv.Out.Line("Cluster ID: %s", v.ID)
	inv.Out.Line("Bootstrap servers: %s", cmp.Or(strings.Join(v.BootstrapServers, ","), "none"))
	inv.Out.Sheet(brokerSheet(v.Nodes, v))
	return nil
}

func brokerSheet(nodes []apijson.NodeInfo, doc any) output.Sheet {
	s := output.Sheet{Header: []string{"Broker ID", "Node", "Kafka address", "Iggy address", "Rack", "State"}, Doc: doc}
	for _, n := range nodes {
		addresses := []string{cmp.Or(n.KafkaAddress, "-")}
		for _, l := range n.Listeners {
			addresses = append(addresses, fmt.Sprintf("%s (%s)", l.Address, l.Name))
		}
		state := "down"
		if n.Controller {
			state = "up, controller"
		} else if n.Reachable {
			state = "up"
		}
		s.Rows = append(s.Rows, []string{fmt.Sprint(n.BrokerID), n.Name, render.NodeList(addresses), cmp.Or(n.Address, "-"), cmp.Or(n.Rack, "-"),
			state})
	}
	return s
}

func showNode(out *output.Printer, n apijson.DescribedNode) error {
	out.Sheet(brokerSheet([]apijson.NodeInfo{n.NodeInfo}, n))
	d := n.Details
	if d == nil {
		return fmt.Errorf("node %s did not report its details: it is down or did not respond", n.Name)
	}
	if out.JSON {
		return nil
	}
	out.Line("Version %s; data in %s; %s of %s free", d.Version, d.DataDir, units.Size(d.DiskFree), units.Size(d.DiskSize))
	if slices.ContainsFunc(d.Config, func(s apijson.NodeSetting) bool { return s.Key == "kafka.follower_fetch" && s.Value == "true" }) {
		if n.Rack == "" {
			out.Line("Follower fetch: on, but this node has no zone; set node.zone")
		} else {
			out.Line("Follower fetch: on, for client.rack=%s", n.Rack)
		}
	}
	settings := output.Sheet{Header: []string{"Setting", "Value", "Source"}, None: "All settings have their defaults."}
	for _, s := range d.Config {
		if s.Source != "default" {
			settings.Rows = append(settings.Rows, []string{s.Key, s.Value, s.Source})
		}
	}
	out.Sheet(settings)
	usage := output.Sheet{Header: []string{"Topic", "Replicas", "Size"}, None: "The node has no replicas of topics."}
	for _, t := range d.Topics {
		usage.Rows = append(usage.Rows, []string{t.Name, fmt.Sprint(t.Replicas), units.Size(t.Bytes)})
	}
	out.Sheet(usage)
	return nil
}

type clusterHealthCmd struct{}

// Help is the long description of the command.
func (*clusterHealthCmd) Help() string {
	return "The cluster is healthy if all nodes are up and ready, every partition has a leader and all its replicas in sync, " +
		"and no node reports a problem. Otherwise the exit code is 1. " +
		"Warnings, such as a stuck group or a disk that is filling up, do not change the exit code."
}

var errUnhealthy = core.WithAdvice(
	"the cluster is not healthy",
	`Run "whippet cluster status" for details, and "whippet cluster info NODE" for a node's free disk space.`,
)

var errOffline = core.WithAdvice(
	"the cluster is not healthy",
	`Run "whippet cluster status" for details. If its nodes cannot bring an offline partition back, run "whippet partition recover".`,
)

var errNoController = core.WithAdvice(
	"the cluster is not healthy: this node knows no controller",
	"Logins and writes need a majority of the nodes. Start those that are down, or see docs/operations/lost-quorum.md.",
)

// Run prints the verdict.
func (*clusterHealthCmd) Run(inv *core.Invocation) error {
	info, err := clusterHealth(inv)
	if err != nil {
		return err
	}
	v := apijson.ClusterHealthOf(info)
	inv.Out.Details("Property", "Value", healthRows(v, inv.Out.Terse), v)
	for _, line := range diagnosisLines(info.Health.Diagnosis) {
		inv.Out.Line("%s", line)
	}
	switch {
	case v.Controller == nil:
		return errNoController
	case v.OfflineCount > 0 && len(v.Findings) == 0: // a finding names its own remedy
		return errOffline
	case !v.Healthy:
		return errUnhealthy
	}
	return nil
}

func healthRows(v apijson.ClusterHealth, terminal bool) [][]string {
	controller := "none"
	if v.Controller != nil {
		controller = *v.Controller
	}
	var notReady []string
	for _, n := range v.NotReady {
		notReady = append(notReady, fmt.Sprintf("%s (%s)", n.Node, n.Reason))
	}
	return [][]string{
		{"Healthy", render.YesNo(v.Healthy)}, {"Controller", controller}, {"Nodes down", render.NodeList(v.NodesDown)},
		{"Nodes not ready", render.NodeList(notReady)},
		{"Partitions", fmt.Sprint(v.PartitionsCount)},
		{"Offline partitions", partitionList(v.OfflineCount, v.Offline, terminal)},
		{"Under-replicated partitions", partitionList(v.UnderReplicatedCount, v.UnderReplicated, terminal)},
	}
}

// diagnosisLines describes the first cases of each kind. A next step that several share follows the last of them.
func diagnosisLines(all []wire.Diagnosis) (lines []string) {
	for _, d := range all {
		severity := "Warning"
		if d.Failure {
			severity = "Failure"
		}
		lines = append(lines, "", severity+": "+d.Summary)
		shown := d.Affected[:min(len(d.Affected), mostPartitionsShown)]
		for i, a := range shown {
			if a.Since != 0 {
				a.Text += " (since " + units.TimeZoned(a.Since) + ")"
			}
			lines = append(lines, "  "+a.Text)
			if a.NextStep != "" && (i == len(shown)-1 || a.NextStep != shown[i+1].NextStep) {
				lines = append(lines, "    Next step: "+a.NextStep)
			}
		}
		if more := int(d.Count) - len(shown); more > 0 {
			lines = append(lines, fmt.Sprintf("  and %d more", more))
		}
	}
	return lines
}

func healthPartitionName(p apijson.NamedPartition) string {
	return fmt.Sprintf("%s/%d", cmp.Or(p.Topic, "(hidden topic)"), p.Partition)
}

// mostPartitionsShown keeps the verdict on the screen; --json has more.
const mostPartitionsShown = 10

// partitionList is the count of some partitions, followed by the first of them. A terminal counts the coordinators separately.
func partitionList(count uint32, list []apijson.NamedPartition, terminal bool) string {
	var coordinators uint32
	for _, p := range list {
		if terminal && p.Topic == wire.CoordinatorTopic {
			coordinators++
		}
	}
	lines := []string{fmt.Sprint(count - coordinators)}
	if coordinators > 0 {
		lines[0] += ", and " + render.Plural(coordinators, "coordinator")
	}
	list = list[:min(len(list), mostPartitionsShown)]
	for _, p := range list {
		lines = append(lines, healthPartitionName(p))
	}
	if more := int(count) - len(list); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(lines, "\n")
}

// addKafkaPorts adds the nodes' Kafka ports to the document of a roster's sheet, and as a column for a person. It adds nothing if the
// server does not report them.
func addKafkaPorts(inv *core.Invocation, conn *client.Client, s *output.Sheet) error {
	if !inv.Out.Terse && !inv.Out.JSON {
		return nil
	}
	info, err := conn.ClusterInfo(inv.Ctx, wire.GetClusterInfo{})
	if core.Concealed(err) {
		return nil
	} else if err != nil {
		return core.Failed(err, "get the Kafka addresses of the nodes")
	}
	ports := map[string]string{}
	for _, n := range info.Nodes {
		_, ports[n.Name], _ = net.SplitHostPort(n.KafkaAddress()) // empty without a listener
	}
	const column = 6 // after the other ports
	s.Header = slices.Insert(s.Header, column, "Kafka")
	for i, n := range s.Doc.(clusterView).Nodes {
		port, _ := strconv.ParseUint(ports[n.Name], 10, 16)
		s.Doc.(clusterView).Nodes[i].Endpoints.Kafka = uint16(port)
		s.Rows[i] = slices.Insert(s.Rows[i], column, cmp.Or(ports[n.Name], "-"))
	}
	return nil
}
