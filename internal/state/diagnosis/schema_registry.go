package diagnosis

import (
	"fmt"
	"time"
)

// Registry is a node's view of the schema registry.
type Registry struct {
	// Refusal says why no schema can be registered, with the remedy. It is nil on a standby, which is meant to be read-only.
	Refusal error
	// Trimmed means that the first records of its topic have been deleted.
	Trimmed bool
}

// Findings returns the warnings about a registry with a topic. They are the same on all nodes, so that a report has each once.
func (r Registry) Findings(t Topic) (found []Finding) {
	if r.Refusal != nil {
		found = append(found, t.finding(SchemaRegistry, time.Time{}, fmt.Sprintf("New schemas are refused, because %v.", r.Refusal), Step{}))
	}
	if r.Trimmed {
		found = append(found, t.finding(SchemaRegistry, time.Time{},
			fmt.Sprintf("The first records of %s have been deleted, so schemas may be missing.", t.Name),
			advise("Restore a backup into another cluster, and import the schemas from its registry with %s. "+
				`If none is missing, or to accept the loss, send {"mode":"IMPORT"} and then {"mode":"READWRITE"} to PUT /mode?force=true.`,
				command("schema copy URL builtin"))))
	}
	return found
}
