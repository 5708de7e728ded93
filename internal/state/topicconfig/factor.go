package topicconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// RaiseFactors is the command that gives every topic with two replicas a third.
const RaiseFactors = "whippet topic alter-config --from-factor 2 --replication-factor 3"

// maxNamedTopics is how many topics a warning names.
const maxNamedTopics = 3

// NeedsBothReplicas reports whether a topic has two replicas although the cluster could hold three. Kafka's users expect such a topic to
// survive a node's outage, but its majority is both replicas.
func NeedsBothReplicas(cat *metadata.Catalog, t *metadata.Topic) bool {
	return cat.ReplicationFactor(t) == 2 && cat.NodeTable().Seeded() && len(cat.NodeTable().Active()) >= 3
}

// FactorWarning is the warning for topics that [NeedsBothReplicas] selects, or "" if there are none. An empty name is only counted.
func FactorWarning(topics ...string) string {
	if len(topics) == 0 {
		return ""
	}
	return FactorProblem(topics...) + " To raise the factor of all such topics, run: " + RaiseFactors
}

// FactorProblem is FactorWarning without the remedy.
func FactorProblem(topics ...string) string {
	subject := fmt.Sprintf("%d topics have", len(topics))
	if len(topics) == 1 {
		subject = "1 topic has"
	}
	names := slices.DeleteFunc(slices.Sorted(slices.Values(topics)), func(name string) bool { return name == "" })
	list := strings.Join(names[:min(len(names), maxNamedTopics)], ", ")
	if list != "" {
		if min(len(names), maxNamedTopics) < len(topics) {
			list += ", ..."
		}
		list = " (" + list + ")"
	}
	return fmt.Sprintf("%s replication factor 2%s. Unlike in Kafka, one stopped node stops reads and writes in the partitions that it holds.",
		subject, list)
}
