package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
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
	offline := "If this lasts, start the nodes that are down. If they cannot bring the partition back, run `whippet partition recover`."
	if len(h.Findings) > 0 { // one of them may be the cause, and have a remedy that loses less
		offline = "Solve the problems on the nodes first, and start those that are down. " +
			"Only if the partition stays offline, run `whippet partition recover`."
	}
	return slices.Concat(found,
		partitionFailures(cat, PartitionOffline, h.OfflineCount, h.Offline, "no leader", offline),
		partitionFailures(cat, UnderReplicated, h.UnderReplicatedCount, h.UnderReplicated, "too few replicas in sync",
			"Start the nodes that are down, and let them catch up. `whippet cluster status` shows the lagging replicas."))
}

// partitionFailures only counts the partitions that are hidden or not listed.
func partitionFailures(cat *metadata.Catalog, kind Kind, count uint32, listed []wire.NamedPartition, has, next string) (found []Finding) {
	for _, p := range listed {
		if p.Topic != "" && len(found) < maxAffected {
			found = append(found, partitionFinding(cat, kind, p, "has "+has+".", next))
		}
	}
	if count == 0 {
		return nil
	} else if len(found) == 0 {
		found = append(found, Topic{}.finding(kind, time.Time{}, "A partition of a hidden topic has "+has+".", next))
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
