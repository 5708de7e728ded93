package diagnosis

import (
	"cmp"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Remedy has the commands that end a problem of a node. Nodes exchange it as JSON.
type Remedy struct {
	// Commands are those in the problem's text.
	Commands []wire.AdvisedCommand `json:",omitempty"`
	// Recover recommends a recovery of the problem's partition. The node that asks adds the command, because that names a topic.
	Recover bool `json:",omitempty"`
	// TrimBefore likewise recommends deleting the partition's records before an offset, unless it is 0.
	TrimBefore uint64 `json:",omitempty"`
}

// Problem is a failure that a node has reported.
type Problem struct {
	wire.HealthFinding
	Remedy
}

func (p Problem) finding(cat *metadata.Catalog) Finding {
	text := p.Node + ": " + p.Problem
	var next Step
	if p.Recover && p.Partition != nil {
		next = advise("Run %s.", recovery(*p.Partition))
	}
	if p.TrimBefore > 0 && p.Partition != nil {
		next = trimAdvice(cat, *p.Partition, p.TrimBefore)
	}
	next.Commands = append(next.Commands, p.Commands...)
	if p.Partition == nil {
		return nodeFinding(NodeProblem, p.Node, time.Time{}, text, next)
	}
	f := partitionFinding(cat, NodeProblem, *p.Partition, "on "+text, next)
	f.Node = p.Node
	return f
}

func trimAdvice(cat *metadata.Catalog, p wire.NamedPartition, before uint64) Step {
	name := cmp.Or(p.Topic, "TOPIC")
	steps := lossy("topic trim-prefix %s --partitions %d --offset %d", name, p.Partition, before)
	t := cat.KafkaTopic(p.Topic)
	if t != nil && !t.Kafka.Deletes() {
		// The limits have no effect so far. With the new policy they would delete keys in all partitions.
		allow := command("topic alter-config %s --set retention.ms=-1 --set retention.bytes=-1 --set cleanup.policy=compact,delete", name)
		restore := command("topic alter-config %s --set cleanup.policy=compact", name)
		steps = advise("%s, then %s, and then %s", allow, steps, restore)
		if t.Config.MaxTopicSize != wire.Unlimited {
			steps = advise("%s, then %s", command("topic update %s --max-topic-size unlimited", name), steps)
		}
	}
	return advise("To delete them now, together with all earlier records, run %s.", steps)
}

// RecoveryWait describes some recovery elections that wait for a node. lostData means that a replica has lost more than a power failure
// takes.
func RecoveryWait(groups int, lostData bool, node string) Step {
	cause := "a power failure or another unclean shutdown"
	if lostData {
		cause = "a loss of data"
	}
	return advise("after %s, %d of its partitions and coordinators wait for %s, which may have records that the other nodes have lost: "+
		"start %s; if it is gone for good, %s ends the wait and gives up those records",
		cause, groups, node, node, lossy("cluster remove-node %s --dead", node))
}

// LostObjects describes some objects of a partition that the object store does not serve.
func LostObjects(count int) Step {
	return advise("missing, corrupt or archived objects (%d): run %s", count, command("tier verify --deep"))
}

// StoppedCoordinator describes a coordinator that has no leader, and whose replica on this node has stopped.
func StoppedCoordinator(index uint32, cause string) Step {
	return advise("coordinator %d of Kafka groups and transactions has stopped because %s: %s", index, cause, CoordinatorRemedy(index))
}

// CoordinatorRemedy brings back a coordinator whose state is corrupt or missing.
func CoordinatorRemedy(index uint32) Step {
	return advise("if no other node has its files, restore them and restart, or run %s",
		lossy("partition recover %s %s %d", metadata.KafkaStream, wire.CoordinatorTopic, index))
}
