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
func Failures(cat *metadata.Catalog, c *wire.ClusterInfo, problems []Problem, lost func(node string) time.Time) (found []Finding) {
	h := c.Health
	if !slices.ContainsFunc(c.Nodes, func(n wire.NodeInfo) bool { return n.Controller }) {
		found = append(found, Topic{}.finding(NoController, time.Time{}, "This node knows no controller, so logins and changes fail.",
			advise("Start a majority of the nodes, or see docs/operations/lost-quorum.md.")))
	}
	for _, n := range c.Nodes {
		if !n.Reachable {
			found = append(found, nodeFinding(NodeDown, n.Name, lost(n.Name), n.Name+" is unreachable.",
				advise("Start the node, or check its log and the network. To replace it, see docs/operations/scale.md.")))
		}
	}
	for _, n := range h.NotReady {
		found = append(found, nodeFinding(NodeNotReady, n.Node, time.Time{}, fmt.Sprintf("%s is not ready: %s.", n.Node, n.Reason),
			advise("Stop no other node yet. If this lasts, see %s and the node's log.", command("cluster status"))))
	}
	for _, p := range problems {
		found = append(found, p.finding(cat))
	}
	offline := func(p wire.NamedPartition) Step { return offlineAdvice(cat, c, p) }
	lagging := func(wire.NamedPartition) Step {
		return advise("Start the nodes that are down, and let them catch up. %s shows the lagging replicas.", command("cluster status"))
	}
	return slices.Concat(found,
		partitionFailures(cat, PartitionOffline, h.OfflineCount, h.Offline, "no leader", offline),
		partitionFailures(cat, UnderReplicated, h.UnderReplicatedCount, h.UnderReplicated, "too few replicas in sync", lagging))
}

// offlineAdvice recommends a recovery, which can lose records, only once all nodes of the partition run.
func offlineAdvice(cat *metadata.Catalog, c *wire.ClusterInfo, p wire.NamedPartition) Step {
	mp, named := findPartition(cat, p)
	if !named {
		return advise("Start the nodes that are down. If the partition stays offline, see docs/operations/lost-quorum.md.")
	}
	var down []string
	for _, n := range c.Nodes {
		if !n.Reachable && mp.Holds(uint8(n.BrokerID)) {
			down = append(down, n.Name)
		}
	}
	if len(down) > 0 {
		return advise("Start %s. If a node has lost its data, see docs/operations/lost-quorum.md.", strings.Join(down, " and "))
	}
	if len(c.Health.Findings) > 0 { // one of them may be the cause, and have a remedy that loses less
		return advise("Solve the problems on the nodes first. Only if the partition stays offline, run %s.", recovery(p))
	}
	return advise("If this lasts, run %s.", recovery(p))
}

// recovery has the commands that recover a partition or a coordinator.
func recovery(p wire.NamedPartition) Step {
	line := "partition recover %s %d"
	if p.Topic == wire.CoordinatorTopic { // it is no topic, so its Kafka name is not enough
		line = "partition recover " + metadata.KafkaStream + " %s %d"
	}
	topic := cmp.Or(p.Topic, "TOPIC")
	return advise("%s to see what a recovery would lose, and then %s",
		command(line+" --dry-run", topic, p.Partition), lossy(line, topic, p.Partition))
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
	cat *metadata.Catalog, kind Kind, count uint32, listed []wire.NamedPartition, has string, stepFor func(wire.NamedPartition) Step,
) (found []Finding) {
	for _, p := range listed {
		if p.Topic != "" && len(found) < maxAffected {
			found = append(found, partitionFinding(cat, kind, p, "has "+has+".", stepFor(p)))
		}
	}
	if count == 0 {
		return nil
	} else if len(found) == 0 {
		found = append(found, Topic{}.finding(kind, time.Time{}, "A partition of a hidden topic has "+has+".", stepFor(wire.NamedPartition{})))
	}
	found[0].More = count - uint32(len(found))
	return found
}

func partitionFinding(cat *metadata.Catalog, kind Kind, p wire.NamedPartition, text string, next Step) Finding {
	text = fmt.Sprintf("%s/%d %s", cmp.Or(p.Topic, "(hidden topic)"), p.Partition, text)
	f := TopicOf(cat.KafkaTopic(p.Topic)).finding(kind, time.Time{}, text, next)
	f.Partition = &p.Partition
	return f
}
