package cluster

import (
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"strings"

	"github.com/whippetmq/whippet/internal/replica"
)

// The thresholds of a FailoverLog count observations, which are one election timeout apart. Unlike elapsed time, a count does not jump
// when the process is paused.
const (
	// minorityLimit is how many observations without a reachable majority mean that quorum is lost.
	minorityLimit = 2
	// electionLimit is how many observations without a leader are more than an election or a start-up takes.
	electionLimit = 10
	// maxElectionLines is how many partition elections of one observation are logged one by one.
	maxElectionLines = 3
	// partitionsPerObservation is how many partitions an observation visits on average, while all have leaders and no peer comes or goes.
	partitionsPerObservation = 5000
	// partitionsPerUrgentObservation is the same while some have no leader. Their elections need the CPU more than this log does.
	partitionsPerUrgentObservation = 5 * partitionsPerObservation
)

// Observation is one node's view of the cluster.
type Observation struct {
	Nodes      []ObservedNode
	Leader     uint64 // of the metadata; 0 = unknown
	Term       uint64
	Partitions iter.Seq[PartitionLeader] // those with a running replica on the node
}

// ObservedNode is a node as the observer sees it. The observer itself is alive.
type ObservedNode struct {
	ID       uint64
	Name     string
	Alive    bool
	Voter    bool // of the metadata
	Draining bool
}

// PartitionLeader is the leader that a replica knows.
type PartitionLeader struct {
	Group         replica.GroupID
	Stream, Topic string // empty for a coordinator of Kafka groups
	Partition     uint32
	Leader        uint64 // 0 = unknown
}

func (p PartitionLeader) String() string {
	if p.Topic == "" {
		return fmt.Sprint("coordinator ", p.Partition)
	}
	return fmt.Sprintf("%s/%s/%d", p.Stream, p.Topic, p.Partition)
}

// FailoverLog logs the changes between observations: lost peers, elections and loss of quorum. It works from observations rather than
// from raft's events, because an idle group sleeps and does not notice that it has lost its quorum. It is not safe for concurrent use.
type FailoverLog struct {
	log    *slog.Logger
	events *Events
	self   uint64

	round      uint64               // number of the current observation
	peers      map[string]peerState // by name
	draining   map[string]bool      // of all known nodes, by name
	term       uint64               // of the last metadata leader that was logged; 0 = there has been none
	leaderless int                  // consecutive observations without a working metadata leader
	minority   int                  // those of them, at the end, without a reachable majority
	noQuorum   bool                 // the loss is logged

	partitions map[replica.GroupID]*partitionState
	stuck      bool // partitions without a leader are logged
	skip       int  // observations until the next one that visits the partitions
}

type peerState uint8

const (
	peerNeverSeen peerState = iota
	peerAlive
	peerLost
)

type partitionState struct {
	round      uint64 // the last one that included the partition
	leader     uint64 // the last known one
	leaderless int    // consecutive observations without a leader, while the metadata had one
}

// NewFailoverLog returns the log of node self, which also records the changes as events.
func NewFailoverLog(log *slog.Logger, events *Events, self uint64) *FailoverLog {
	return &FailoverLog{log: log, events: events, draining: map[string]bool{}, self: self, partitions: map[replica.GroupID]*partitionState{}}
}

// Observe logs what has changed. It must be called once per election timeout.
func (f *FailoverLog) Observe(o Observation) {
	f.round++
	r := reachability{nodes: o.Nodes, byID: make(map[uint64]ObservedNode, len(o.Nodes)), self: f.self}
	for _, n := range o.Nodes {
		r.byID[n.ID] = n
		if n.Alive {
			r.count++
		}
		if n.Voter {
			r.voters++
		}
		if n.Voter && n.Alive {
			r.liveVoters++
		}
	}
	before := f.peers
	f.observePeers(r)
	f.observeMembers(o.Nodes)
	f.observeMetadata(r, o.Leader, o.Term)
	if f.skip--; f.skip < 0 || !maps.Equal(before, f.peers) {
		f.observePartitions(r, o.Partitions)
	}
}

// reachability says which nodes one node can reach.
type reachability struct {
	nodes []ObservedNode
	byID  map[uint64]ObservedNode
	self  uint64

	count, voters, liveVoters int
}

func (r reachability) majority() bool { return r.liveVoters > r.voters/2 }

func (r reachability) String() string { return fmt.Sprintf("%d/%d", r.count, len(r.nodes)) }

// working reports whether a leader can be assumed to commit. A follower does not need to reach a majority itself.
func (r reachability) working(leader uint64) bool {
	return r.byID[leader].Alive && (leader != r.self || r.majority())
}

func (f *FailoverLog) observePeers(r reachability) {
	before := f.peers
	f.peers = make(map[string]peerState, len(r.nodes))
	for _, n := range r.nodes {
		f.peers[n.Name] = before[n.Name]
		switch was := before[n.Name]; {
		case n.Alive:
			f.peers[n.Name] = peerAlive
			if was == peerLost {
				f.events.Note(n.Name, "is back online.")
				f.log.Info("peer recovered", "node", n.Name, "reachable", r.String())
			}
		case was == peerAlive:
			f.peers[n.Name] = peerLost
			f.events.Alert(n.Name, "is unreachable.")
			f.log.Warn("peer lost", "node", n.Name, "reachable", r.String())
		}
	}
}

// observeMembers records only events, because the controller logs these changes.
func (f *FailoverLog) observeMembers(nodes []ObservedNode) {
	for _, n := range nodes {
		if was, known := f.draining[n.Name]; !known && f.round > 1 {
			f.events.Note(n.Name, "joined the cluster.")
		} else if n.Draining && !was {
			f.events.Note(n.Name, "is draining.")
		}
		f.draining[n.Name] = n.Draining
	}
	for name := range f.draining {
		if _, listed := f.peers[name]; !listed {
			f.events.Note(name, "left the cluster.")
			delete(f.draining, name)
		}
	}
}

func (f *FailoverLog) observeMetadata(r reachability, leader, term uint64) {
	if r.working(leader) {
		first := f.term == 0
		if term != f.term {
			f.events.Note(r.byID[leader].Name, "was elected controller.")
			f.log.Info("leader elected", "group", "metadata", "leader", r.byID[leader].Name, "term", term)
		}
		if f.noQuorum && first {
			f.log.Info("quorum established", "reachable", r.String())
		} else if f.noQuorum {
			f.events.Note("", "The quorum is restored.")
			f.log.Info("quorum restored", "reachable", r.String())
		}
		f.term, f.leaderless, f.minority, f.noQuorum = term, 0, 0, false
		return
	}
	f.leaderless++
	if f.minority++; r.majority() {
		f.minority = 0
	}
	starting := f.term == 0
	if f.noQuorum || f.leaderless < electionLimit && (starting || f.minority < minorityLimit) {
		return
	}
	f.noQuorum = true
	cause := "a majority of the nodes is unreachable"
	if r.majority() {
		cause = "the reachable nodes cannot elect a leader"
	}
	if starting {
		f.log.Warn("waiting for quorum", "reachable", r.String(), "cause", cause)
	} else {
		f.events.Alert("", "The quorum is lost: "+cause+".")
		f.log.Error("quorum lost", "reachable", r.String(), "cause", cause)
	}
}

func (f *FailoverLog) observePartitions(r reachability, partitions iter.Seq[PartitionLeader]) {
	var elected, stuck []PartitionLeader
	seen, leaderless := 0, false
	for p := range partitions {
		s := f.partitions[p.Group]
		if s == nil {
			s = &partitionState{}
			f.partitions[p.Group] = s
		}
		observations := 1
		if s.leaderless > 0 {
			observations = int(f.round - s.round) // those that were skipped count too
		}
		s.round = f.round
		seen++
		if r.working(p.Leader) {
			if s.leader != 0 && s.leader != p.Leader {
				elected = append(elected, p)
			}
			s.leader, s.leaderless = p.Leader, 0
			continue
		}
		leaderless = true
		if s.leaderless += observations; f.leaderless > 0 { // "quorum lost" covers all partitions
			s.leaderless = 0
		}
		if s.leaderless >= electionLimit {
			stuck = append(stuck, p)
		}
	}
	if seen < len(f.partitions) {
		f.forgetDeleted()
	}
	if f.skip = seen / partitionsPerUrgentObservation; !leaderless {
		f.skip = seen / partitionsPerObservation
	}
	f.logElections(r, elected)
	switch {
	case len(stuck) > 0 && !f.stuck:
		f.stuck = true
		f.events.Alert("", fmt.Sprintf("No leader can be elected for %s.", countPartitions(len(stuck))))
		f.log.Error("partition quorum lost", "partitions", len(stuck), "first", stuck[0].String())
	case !leaderless && f.stuck:
		f.stuck = false
		f.events.Note("", "The partitions have leaders again.")
		f.log.Info("partition quorum restored")
	}
}

func (f *FailoverLog) forgetDeleted() {
	for id, s := range f.partitions {
		if s.round != f.round {
			delete(f.partitions, id)
		}
	}
}

// logElections logs a few elections one by one, and more as a count per new leader.
func (f *FailoverLog) logElections(r reachability, elected []PartitionLeader) {
	won := map[uint64]int{}
	for _, p := range elected {
		won[p.Leader]++
	}
	var leaders []string
	for _, n := range r.nodes {
		if won[n.ID] > 0 {
			f.events.Note(n.Name, fmt.Sprintf("became the leader of %s.", countPartitions(won[n.ID])))
			leaders = append(leaders, fmt.Sprintf("%s:%d", n.Name, won[n.ID]))
		}
	}
	if len(elected) <= maxElectionLines {
		for _, p := range elected {
			group := slog.String("partition", p.String())
			if p.Topic == "" {
				group = slog.Any("coordinator", p.Partition)
			}
			f.log.Info("leader elected", group, "leader", r.byID[p.Leader].Name)
		}
		return
	}
	f.log.Info("leader elected", "partitions", len(elected), "leaders", strings.Join(leaders, ","))
}

func countPartitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprint(n, " partitions")
}
