package simulation

import (
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/wire"
)

// Parts of the problems that stop all replicas of a node.
const (
	fullDiskProblem     = "the disk is full"
	hungDiskProblem     = "the disk hangs"
	storageProblem      = "a storage error has stopped"
	recoveryWaitProblem = "partitions and coordinators wait for"
	noAnswerProblem     = "did not answer the health check"
)

// findSilence describes a node that leaves a wait unexplained, or returns "". A person may ask any node, so each that answers must explain
// it. If none answers, the probes of each must fail.
func findSilence(reports []healthReport, n need, replicas []string) string {
	anyAnswer := slices.ContainsFunc(reports, func(r healthReport) bool { return r.answered })
	for _, r := range reports {
		if r.answered && !r.explains(n, replicas) || !anyAnswer && !r.probeFails {
			return r.String()
		}
	}
	return ""
}

// explains reports whether the findings name what waits, or faults of so many of its replicas that the others are no majority. A node that
// knows no controller cannot tell more than that.
func (r healthReport) explains(n need, replicas []string) bool {
	if r.has(diagnosis.NoController) || slices.Contains(r.unlisted, wire.NamedPartition{Topic: n.topic, Partition: n.partition}) {
		return true
	}
	stopped := map[string]bool{}
	for _, f := range r.findings {
		if f.names(n) {
			return true
		}
		if f.stopsNode() && slices.Contains(replicas, f.Node) {
			stopped[f.Node] = true
		}
	}
	return len(stopped) > 0 && 2*len(stopped) >= len(replicas)
}

func (f finding) names(n need) bool {
	switch f.kind {
	case diagnosis.PartitionOffline, diagnosis.NodeProblem:
		return f.isAbout(n.topic, n.partition)
	case diagnosis.TransactionBlocking: // one finding stands for all partitions of the topic
		return (n.kind == needsRead || n.kind == needsDelivery) && f.Topic == n.topic
	case diagnosis.GroupStuck:
		return n.kind == needsConsumer && f.Topic == n.topic && f.Group == n.name
	case diagnosis.QueueWithoutWorker:
		return n.kind == needsWorker && f.Topic == n.topic && f.Queue == n.name
	case diagnosis.DeadLettersBlocked:
		return n.kind == needsDeadLetters && f.Topic == n.topic && f.Queue == n.name
	}
	return false
}

func (f finding) stopsNode() bool {
	problems := []string{fullDiskProblem, hungDiskProblem, storageProblem, recoveryWaitProblem, noAnswerProblem}
	return f.kind == diagnosis.NodeDown || slices.ContainsFunc(problems, f.isProblem)
}

// isProblem reports whether a node reports a problem with these words.
func (f finding) isProblem(words string) bool {
	return f.kind == diagnosis.NodeProblem && strings.Contains(f.Text, words)
}
