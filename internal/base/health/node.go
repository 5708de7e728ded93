package health

import "time"

// Signals are one node's raw observations of all nodes, including itself. Decisions use a [Node] instead.
type Signals interface {
	Up(node uint64) bool          // there is a link to it
	Alive(node uint64) bool       // it has answered within the last election timeout
	Departed(node uint64) bool    // it has announced its shutdown
	Stopped(node uint64) bool     // its machine refuses connections
	Unreachable(node uint64) bool // its machine does not even refuse them, handshakes are rejected, or its own do not arrive
	DownFor(node uint64, period time.Duration) bool
	Condition(node uint64) Condition
}

// Node answers what a node can be used for; server's TestFaultTable lists the answers under each fault. It is no snapshot: a question
// reads only the signals that it needs, because some take a lock and others are read for every request.
type Node struct {
	signals Signals
	id      uint64
}

// NodeOf returns the view of a node.
func NodeOf(s Signals, id uint64) Node { return Node{s, id} }

// Connected reports whether a request can be sent to the node. That ends at once with a crash, but not if the node hangs.
func (n Node) Connected() bool { return n.signals.Up(n.id) }

// Responds reports whether the node counts as running. That outlasts a broken link by an election timeout.
func (n Node) Responds() bool { return n.signals.Alive(n.id) }

// Callable reports whether a request to the node can expect a reply.
func (n Node) Callable() bool { return n.Connected() && n.Responds() }

// Serving reports whether the node responds and is not shutting down.
func (n Node) Serving() bool { return n.Responds() && !n.signals.Departed(n.id) }

// Remains reports whether the node is connected and is not shutting down. It is for a node that has announced its own shutdown, to which
// no other responds.
func (n Node) Remains() bool { return n.Connected() && !n.signals.Departed(n.id) }

// ServesClients reports whether Kafka's clients should be sent to the node. With a stalled disk, or around a restart, it is needed only
// while it leads. Some clients ask any listed node for the leaders, and would wait for one whose address has changed.
func (n Node) ServesClients(leads func(node uint64) bool) bool {
	return n.Serving() && (!n.condition().Has(DiskHung|DiskSlow|Restarting) || leads(n.id))
}

// KeepsSessions reports whether Iggy's clients should leave their sessions on the node.
func (n Node) KeepsSessions() bool { return n.Responds() && !n.Hung() }

// Unfit reports whether the node would serve a new group badly. It ignores a full disk, which placement judges by the free space.
func (n Node) Unfit() bool { return n.Faults().Has(DiskHung | DiskSlow | NoKafkaListener) }

// TakesReplicas reports whether the node should get new groups. Others get one only if its replication factor needs them.
func (n Node) TakesReplicas() bool { return n.Serving() && !n.Unfit() }

// TakesLeadership reports whether the node would keep a leadership. In any other condition it would pass it on.
func (n Node) TakesLeadership() bool { return n.Serving() && n.condition() == 0 }

// TakesFollowerFetches reports whether Kafka's consumers should read from the node's followers. With any fault those may be stale,
// and around a restart the consumers may not reach them.
func (n Node) TakesFollowerFetches() bool { return n.Serving() && n.condition() == 0 }

// OnlyRestarts reports whether the node serves and keeps up, but is about to stop or has a new address.
func (n Node) OnlyRestarts() bool {
	return n.Serving() && n.condition().Has(Restarting) && !n.Stalled()
}

// HasNewAddress reports whether clients may be unable to reach the node, because they still have its former address.
func (n Node) HasNewAddress() bool { return n.condition().Has(NewAddress) }

// FitterThan is [Condition.FitterThan].
func (n Node) FitterThan(other Node) bool { return n.condition().FitterThan(other.condition()) }

// relayWait is how long a relay may take to replace a link that is cut.
const relayWait = 2 * time.Second

// Gone reports whether a node that has been silent for some time has lost its clients: it has stopped, or is cut off and sends them away.
// One that merely hangs may continue with them.
func (n Node) Gone(silence time.Duration) bool {
	return n.signals.Stopped(n.id) || silence >= relayWait && n.signals.Unreachable(n.id)
}

// Isolated reports whether the node may be running beyond a network partition. One that refuses connections or hangs is not.
func (n Node) Isolated() bool { return n.signals.Unreachable(n.id) && !n.Responds() }

// SilentFor reports whether the node is known not to have responded for a period.
func (n Node) SilentFor(period time.Duration) bool { return n.signals.DownFor(n.id, period) }

// Stalled is [Condition.Stalled].
func (n Node) Stalled() bool { return n.Faults().Stalled() }

// Hung reports whether requests that need the node's disk get no answer.
func (n Node) Hung() bool { return n.Faults().Has(DiskHung) }

// Full reports whether the node rejects sends for lack of disk space.
func (n Node) Full() bool { return n.Faults().Has(DiskFull) }

// Faults returns the node's faults, for reports to operators.
func (n Node) Faults() Condition { return n.condition() &^ Restarting }

func (n Node) condition() Condition { return n.signals.Condition(n.id) }

// Majority reports whether more than half of the voters count.
func Majority[ID any](voters []ID, counts func(ID) bool) bool {
	n := 0
	for _, id := range voters {
		if counts(id) {
			n++
		}
	}
	return 2*n > len(voters)
}
