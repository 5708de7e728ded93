package cluster

import (
	"context"
	"slices"
)

// Setting is a node's value of a configuration key on which the clients of the whole cluster depend, because they connect to every node.
// A node has no settings for a listener that it does not offer.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"` // never a secret
	// Required means that a new node with another value would weaken the cluster's security, or lock its clients out.
	Required bool `json:"-"`
}

// difference is a setting of this node, and another node's value of it.
type difference struct {
	Setting

	theirs string
}

// compareSettings returns the differences in the keys that both nodes have.
func compareSettings(ours, theirs []Setting) (differences []difference) {
	for _, s := range ours {
		if i := slices.IndexFunc(theirs, func(o Setting) bool { return o.Key == s.Key }); i >= 0 && theirs[i].Value != s.Value {
			differences = append(differences, difference{s, theirs[i].Value})
		}
	}
	return differences
}

// readSettings records a peer's replica limit, logs the settings in which it differs, and reports whether it answered. A member that
// restarts is never refused for its settings, since a rolling restart is how they are changed.
func (m *Membership) readSettings(ctx context.Context, name, address string) bool {
	reply, err := announce(ctx, m.mesh.t.Load(), address, &announcement{})
	if err != nil {
		return false
	}
	if reply.Cluster == m.record.Cluster {
		m.limits.learn(reply.Sender, reply.ReplicaLimits)
	}
	for _, d := range compareSettings(m.local.Settings, reply.Settings) {
		m.local.Logger.Warn("a setting differs between nodes, and clients may fail on one of them: set the same value on all nodes",
			"key", d.Key, "value", d.Value, "node", name, "node_value", d.theirs)
	}
	return true
}
