package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// tierFindings reports this node's lack of access to the object store, and on the metadata leader the lost objects.
func (b *Broker) tierFindings(context.Context) (found []finding) {
	if problem := b.keeper.AccessProblem(); problem != "" {
		found = append(found, finding{Problem: problem})
	}
	lost := b.keeper.LostObjects()
	for _, id := range slices.Sorted(maps.Keys(lost)) {
		problem := fmt.Sprintf("missing, corrupt or archived objects (%d): run `whippet tier verify --deep`", lost[id])
		found = append(found, finding{Group: id, Problem: problem})
	}
	return found
}

// addObjectStore stops a rolling restart at the first node that comes back without access to the store.
func (b *Broker) addObjectStore(r *Readiness) {
	if !b.keeper.StartedWithoutAccess() {
		return
	}
	if r.Ready, r.CaughtUp, r.ObjectStore = false, false, Starting; b.keeper.AccessProblem() != "" {
		r.ObjectStore = Failed
	}
}
