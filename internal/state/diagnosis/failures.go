package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// TopicOf identifies a topic of the catalog, which may be nil.
func TopicOf(t *metadata.Topic) Topic {
	if t == nil {
		return Topic{}
	}
	return Topic{t.Kafka.Name, t.Stream, t.ID}
}

// Failures explains why a cluster is unhealthy, and returns nothing if it is healthy. lost returns when a node became unreachable, or zero.
func Failures(cat *metadata.Catalog, c *wire.ClusterInfo, lost func(node string) time.Time) (found []Finding) {
	h := c.Health
	if !slices.ContainsFunc(c.Nodes, func(n wire.NodeInfo) bool { return n.Controller }) {
		found = append(found, Topic{}.finding(NoController, time.Time{}, "This node knows no controller, so logins and changes fail.",
			"Start a majority of the nodes, or see docs/operations/lost-quorum.md."))
	}
	for _, n := range c.Nodes {
		if !n.Reachable {
			found = append(found, nodeFinding(NodeDown, n.Name, lost(n.Name), n.Name+" is unreachable.",
				"Start the node, or check its log and the network. To replace it, see docs/operations/scale.md."))
		}
	}
	for _, n := range h.NotReady {
		found = append(found, nodeFinding(NodeNotReady, n.Node, time.Time{}, fmt.Sprintf("%s is not ready: %s.", n.Node, n.Reason),
			"Stop no other node yet. If this lasts, see `whippet cluster status` and the node's log."))
	}
	for _, p := range h.Findings {
		f := nodeFinding(NodeProblem, p.Node, time.Time{}, p.Node+": "+p.Problem, "")
		if p.Partition != nil {
			f = partitionFinding(cat, NodeProblem, *p.Partition, "on "+f.Text, "")
			f.Node = p.Node
		}
		found = append(found, f)
	}
	offline := func(p wire.NamedPartition) string { return offlineAdvice(cat, c, p) }
	lagging := func(wire.NamedPartition) string {
		return "Start the nodes that are down, and let them catch up. `whippet cluster status` shows the lagging replicas."
	}
	return slices.Concat(found,
		partitionFailures(cat, PartitionOffline, h.OfflineCount, h.Offline, "no leader", offline),
		partitionFailures(cat, UnderReplicated, h.UnderReplicatedCount, h.UnderReplicated, "too few replicas in sync", lagging))
}

// offlineAdvice recommends a recovery, which can lose records, only once all nodes of the partition run.
func offlineAdvice(cat *metadata.Catalog, c *wire.ClusterInfo, p wire.NamedPartition) string {
	mp, named := findPartition(cat, p)
	if !named {
		return "Start the nodes that are down. If the partition stays offline, see docs/operations/lost-quorum.md."
	}
	var down []string
	for _, n := range c.Nodes {
		if !n.Reachable && mp.Holds(uint8(n.BrokerID)) {
			down = append(down, n.Name)
		}
	}
	if len(down) > 0 {
		return fmt.Sprintf("Start %s. If a node has lost its data, see docs/operations/lost-quorum.md.", strings.Join(down, " and "))
	}
	topic := "%s"
	if p.Topic == wire.CoordinatorTopic { // it is no topic, so its Kafka name is not enough
		topic = metadata.KafkaStream + " %s"
	}
	recovery := "run " + command(fmt.Sprintf("partition recover %s %d --dry-run", topic, p.Partition), p.Topic) +
		" to see what a recovery would lose, and repeat it without --dry-run."
	if len(c.Health.Findings) > 0 { // one of them may be the cause, and have a remedy that loses less
		return "Solve the problems on the nodes first. Only if the partition stays offline, " + recovery
	}
	return "If this lasts, " + recovery
}

// findPartition also finds a coordinator.
func findPartition(cat *metadata.Catalog, p wire.NamedPartition) (_ metadata.Partition, found bool) {
	coordinators := cat.Coordinators()
	if p.Topic == wire.CoordinatorTopic && int(p.Partition) < len(coordinators) {
		return coordinators[p.Partition], true
	}
	t := cat.KafkaTopic(p.Topic)
	if t == nil {
		return metadata.Partition{}, false
	}
	return t.Partition(p.Partition)
}

// partitionFailures only counts the partitions that are hidden or not listed.
func partitionFailures(
	cat *metadata.Catalog, kind Kind, count uint32, listed []wire.NamedPartition, has string, advise func(wire.NamedPartition) string,
) (found []Finding) {
	for _, p := range listed {
		if p.Topic != "" && len(found) < maxAffected {
			found = append(found, partitionFinding(cat, kind, p, "has "+has+".", advise(p)))
		}
	}
	if count == 0 {
		return nil
	} else if len(found) == 0 {
		found = append(found, Topic{}.finding(kind, time.Time{}, "A partition of a hidden topic has "+has+".", advise(wire.NamedPartition{})))
	}
	found[0].More = count - uint32(len(found))
	return found
}

func partitionFinding(cat *metadata.Catalog, kind Kind, p wire.NamedPartition, text, nextStep string) Finding {
	text = fmt.Sprintf("%s/%d %s", cmp.Or(p.Topic, "(hidden topic)"), p.Partition, text)
	f := TopicOf(cat.KafkaTopic(p.Topic)).finding(kind, time.Time{}, text, nextStep)
	f.Partition = &p.Partition
	return f
}
