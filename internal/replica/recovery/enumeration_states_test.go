package recovery

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/membership"
)

// This file generates the states of TestEnumeration. A state is built in four steps: a history of membership changes, how far each
// replica has got in it, the faults, and what each replica knows to be committed.

// maxReplicas is the size of the largest group.
const maxReplicas = 5

// observer is the raft ID from whose point of view a history is computed. It is no member, so no step transfers the leadership.
const observer = 99

// history is the log of a group that carries out its assignments. A record follows each configuration entry.
type history struct {
	name     string
	founders []uint64
	replicas []uint64 // raft IDs; the arrays of a state have this order
	factor   int      // the lowest replication factor that the group was assigned
	current  membership.Assignment
	previous membership.Assignment
	log      []entry // by index
	earliest uint64  // the log had at least this length when the current assignment was made
	configs  map[[2]uint64]*membership.Config
}

type entry struct {
	config []byte // nil for a record
	step   membership.Step
}

func (e entry) isRecord() bool { return e.config == nil }

// founded returns the history of a group on the given nodes that has never moved.
func founded(nodes ...uint64) *history {
	return &history{
		name: fmt.Sprint(nodes), founders: nodes, replicas: nodes, factor: len(nodes), log: make([]entry, 2),
		configs: map[[2]uint64]*membership.Config{},
	}
}

// withRecords appends two records.
func (h *history) withRecords() *history {
	h.log = append(h.log, entry{}, entry{})
	return h
}

// movedTo assigns the group to other nodes, and appends all steps of the move.
func (h *history) movedTo(nodes ...uint64) *history {
	a := membership.Assignment{Epoch: h.current.Epoch + 1}
	for _, node := range nodes {
		id := membership.ID(a.Epoch, node)
		i := slices.IndexFunc(h.replicas, func(id uint64) bool { return membership.Node(id) == node })
		if i >= 0 {
			id = h.replicas[i]
		} else {
			h.replicas = append(slices.Clone(h.replicas), id)
		}
		a.Voters = append(a.Voters, id)
	}
	a.Replicas = h.replicas
	h.name += fmt.Sprint(" to ", nodes)
	h.factor = min(h.factor, len(nodes))
	h.previous = h.current
	h.current = a
	for {
		config := h.configAt(observer, uint64(len(h.log)-1))
		step := config.Next(&a, h.replicas, nil)
		if step.Action == membership.None {
			return h
		}
		h.log = append(h.log, entry{config.Change(step, &a).Context, step}, entry{})
	}
}

// canceledAfter ends the move after the last step with the given action, and assigns the group to its founders again.
func (h *history) canceledAfter(action membership.Action) *history {
	for h.log[len(h.log)-2].step.Action != action {
		h.log = h.log[:len(h.log)-2]
	}
	clear(h.configs)
	h.earliest = uint64(len(h.log) - 2)
	name := fmt.Sprintf("%s canceled after %v", h.name, action)
	h.movedTo(h.founders...)
	h.name = name
	return h
}

// lastChange returns the index of the last configuration entry up to index, or 0.
func (h *history) lastChange(index uint64) uint64 {
	for index > 0 && h.log[index].isRecord() {
		index--
	}
	return index
}

// lastRecord returns the index of the last record up to index, or 0.
func (h *history) lastRecord(index uint64) uint64 {
	for index > 0 && !h.log[index].isRecord() {
		index--
	}
	return index
}

// configAt returns the configuration of a replica that has applied the log up to index.
func (h *history) configAt(self, index uint64) *membership.Config {
	index = h.lastChange(index)
	key := [2]uint64{self, index}
	if h.configs[key] != nil {
		return h.configs[key]
	}
	config := membership.New(self, &raftpb.ConfState{Voters: h.founders})
	if index > 0 {
		var err error
		config, err = membership.DecodeRecord(self, index, h.log[index].config)
		if err != nil {
			panic(err)
		}
	}
	h.configs[key] = config
	return config
}

// firstIndex returns the length of the first log that a replica had.
func (h *history) firstIndex(id uint64) uint64 {
	if slices.Contains(h.founders, id) {
		return 1
	}
	added := membership.Step{Action: membership.AddLearner, Replica: id}
	return uint64(slices.IndexFunc(h.log, func(e entry) bool { return e.step == added }))
}

// fault is what has happened to a replica.
type fault uint8

const (
	intact      fault = iota
	lostPower         // its log was flushed
	lostTail          // it lost power, and with it the last entry
	lostDisk          // it restarts empty
	oldCopy           // it restarts with the first log that it had
	lacksOldest       // its oldest files are missing
	dead              // its node was declared dead
	faultKinds
)

func (f fault) String() string {
	return [...]string{"intact", "lost power", "lost its tail", "lost its disk", "has an old copy", "lacks its oldest files", "is dead"}[f]
}

func (f fault) isPowerFailure() bool { return f == lostPower || f == lostTail }
func (f fault) isDiskLoss() bool     { return f == lostDisk || f == oldCopy || f == dead }

// twist is a complication that affects one replica. A state has at most one.
type twist uint8

const (
	plain        twist = iota
	deposed            // it led, and its log ends with two entries that a later term has overwritten elsewhere
	usurper            // it won the last term, and its log ends with two entries of that term which no other replica has
	outdated           // it has the previous assignment at first
	disconnected       // all messages to and from it are lost at first
	missesHints        // the hints to it are lost at first
	twistKinds
)

func (t twist) String() string {
	return [...]string{"", "was deposed", "won the last term", "has an outdated assignment", "is disconnected", "misses hints"}[t]
}

// state is a group without a leader.
type state struct {
	*history
	length  [maxReplicas]uint64 // how much of the history each replica had before its fault
	commit  uint64              // the entries up to here may have been acknowledged
	twist   twist
	twisted int // the replica that the twist affects
	faults  [maxReplicas]fault
	applied [maxReplicas]bool // it knows that its last configuration entry is committed
}

func (s *state) String() string {
	var b strings.Builder
	for i, e := range s.log {
		if !e.isRecord() {
			fmt.Fprintf(&b, "entry %d: %v node %d\n", i, e.step.Action, membership.Node(e.step.Replica))
		}
	}
	fmt.Fprintf(&b, "committed: %d entries\n", s.commit)
	for i, id := range s.replicas {
		fmt.Fprintf(&b, "node %d: had %d entries, %v, applied its last change: %t", membership.Node(id), s.length[i], s.faults[i], s.applied[i])
		if s.twist != plain && s.twisted == i {
			fmt.Fprintf(&b, ", %v", s.twist)
		}
		b.WriteString("\n")
	}
	return b.String()
}

func (s *state) lengthOf(id uint64) uint64 { return s.length[slices.Index(s.replicas, id)] }
func (s *state) longest() uint64           { return slices.Max(s.length[:]) }

// kept returns how much of the history a replica has after its fault.
func (s *state) kept(i int) uint64 {
	switch s.faults[i] {
	case lostDisk, dead:
		return 0
	case oldCopy:
		return s.firstIndex(s.replicas[i])
	case lostTail:
		return s.length[i] - 1
	}
	return s.length[i]
}

// count returns the number of replicas with a kind of fault.
func (s *state) count(matches func(fault) bool) (n int) {
	for _, f := range s.faults {
		if f != intact && matches(f) {
			n++
		}
	}
	return n
}

func anyFault(fault) bool { return true }

// isQuorum reports whether a majority of a configuration's voters has a property.
func isQuorum(config *membership.Config, has func(id uint64) bool) bool {
	n := 0
	for _, id := range config.Voters() {
		if has(id) {
			n++
		}
	}
	return n >= config.Quorum()
}

// quorumHas reports whether a quorum of the configuration at one index has the entry at another.
func (s *state) quorumHas(configIndex, index uint64) bool {
	return isQuorum(s.configAt(observer, configIndex), func(id uint64) bool { return s.lengthOf(id) >= index })
}

// commitIndex returns the highest index that a leader can have committed.
func (s *state) commitIndex() (commit uint64) {
	for index := uint64(1); index <= s.longest(); index++ {
		if s.lastChange(index-1) > commit {
			break
		}
		// A promotion takes effect when it is applied, so the former voters may commit the next record without the new one.
		duringPromotion := s.log[index-1].step.Action == membership.Promote && s.quorumHas(index-2, index) && !s.holdsRequestsAt(index-1)
		if duringPromotion || s.quorumHas(index-1, index) {
			commit = index
		}
	}
	return commit
}

// holdsRequestsAt reports whether a leader proposes nothing until it has applied the promotion at an index. A sole voter does that. Older
// releases did not, which the election makes up for unless the move was canceled, so the other histories assume such a leader.
func (h *history) holdsRequestsAt(promotion uint64) bool {
	return h.previous.Epoch != 0 && len(h.configAt(observer, promotion-1).Voters()) == 1
}

// reachable reports whether raft and the rules of a move allow the lengths of the logs.
func (s *state) reachable() bool {
	end := s.longest()
	if end < max(s.earliest, 1) || slices.ContainsFunc(s.founders, func(id uint64) bool { return s.lengthOf(id) == 0 }) {
		return false
	}
	leads := func(id uint64) bool { return s.lengthOf(id) == end && s.configAt(observer, end).IsVoter(id) }
	if !slices.ContainsFunc(s.configAt(observer, s.lastChange(end)-min(s.lastChange(end), 1)).Voters(), leads) {
		return false
	}
	for index := uint64(2); index < uint64(len(s.log)); index++ {
		if !s.log[index].isRecord() && !s.allowsChange(index) {
			return false
		}
	}
	return true
}

// allowsChange is the part of reachable that concerns one configuration entry.
func (s *state) allowsChange(index uint64) bool {
	step, proposed := s.log[index].step, index <= s.longest()
	if proposed && s.lastChange(index-1) > s.commit {
		return false
	}
	switch step.Action {
	case membership.AddLearner: // it starts from a snapshot that includes this entry
		addedAgain := slices.Contains(s.founders, step.Replica)
		return s.lengthOf(step.Replica) == 0 || s.lengthOf(step.Replica) >= index && s.commit >= index ||
			addedAgain && s.lengthOf(step.Replica) < index
	case membership.Promote: // it has nearly caught up
		return !proposed || s.lengthOf(step.Replica) >= index-2
	case membership.Demote:
		return !proposed || !s.configAt(observer, index-1).LowersRedundancy(step) || s.quorumHas(index, index-1)
	case membership.Remove:
		length := s.lengthOf(step.Replica)
		return length <= index || s.configAt(observer, length).OnNode(membership.Node(step.Replica)) != 0
	}
	return true
}

// allowsTwist reports whether the twist is possible, and makes a difference.
func (s *state) allowsTwist() bool {
	id, fork, fault := s.replicas[s.twisted], s.length[s.twisted], s.faults[s.twisted]
	config := s.configAt(observer, fork)
	mayHaveLed := fork > 0 && fork < s.longest() && config.IsVoter(id) && s.lastChange(fork) <= s.commit
	keepsTail := fault == intact || fault == lostPower || fault == lacksOldest
	switch s.twist {
	case deposed: // the others have elected a leader, whose first entry is no change
		return mayHaveLed && keepsTail && s.log[fork+1].isRecord() && len(config.Voters()) > 2
	case usurper:
		return mayHaveLed && keepsTail && s.commit <= fork && isQuorum(config, func(id uint64) bool { return s.lengthOf(id) <= fork })
	case outdated: // a replica that has lost its directory starts with the current assignment
		return s.current.Epoch != 0 && !fault.isDiskLoss() && membership.Epoch(id) < s.current.Epoch
	case disconnected:
		return fault != dead
	case missesHints:
		return !fault.isDiskLoss() && s.current.Epoch != 0 && fork > 0
	}
	return s.twisted == 0
}

// allowsFaults reports whether the faults are possible with these logs.
func (s *state) allowsFaults() bool {
	for i := range s.replicas {
		length := s.length[i]
		switch f := s.faults[i]; {
		case length == 0 && f != intact && f != lostPower && f != dead:
			return false
		case f == lostTail && !s.log[length].isRecord() && length <= s.commit: // it is flushed before it is acknowledged
			return false
		case f == lostTail && length == s.firstIndex(s.replicas[i]), f == oldCopy && length == s.kept(i):
			return false
		}
	}
	return true
}

// faultSets returns the combinations of faults that lead to a recovery election: up to two, or a power failure on all nodes.
func faultSets(replicas int) (sets [][maxReplicas]fault) {
	for digits := range combinations(replicas, int(faultKinds)) {
		var s state
		for i, d := range digits {
			s.faults[i] = fault(d)
		}
		suspects := s.count(func(f fault) bool { return f != lacksOldest && f != dead })
		if suspects > 0 && (s.count(anyFault) <= 2 || s.count(fault.isPowerFailure) == replicas) {
			sets = append(sets, s.faults)
		}
	}
	return sets
}

// combinations yields all sequences of n digits below base. It reuses the slice.
func combinations(n, base int) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		digits := make([]int, n)
		for yield(digits) {
			i := 0
			for i < n && digits[i] == base-1 {
				digits[i] = 0
				i++
			}
			if i == n {
				return
			}
			digits[i]++
		}
	}
}

// states yields the states of the history. It reuses the value. include is asked once for each combination of logs and faults.
func (h *history) states(include func() bool) iter.Seq[*state] {
	return func(yield func(*state) bool) {
		s, sets := &state{history: h}, faultSets(len(h.replicas))
		for lengths := range combinations(len(h.replicas), len(h.log)) {
			for i, length := range lengths {
				s.length[i] = uint64(length)
			}
			s.commit = s.commitIndex()
			if !s.reachable() {
				continue
			}
			for _, s.faults = range sets {
				if include() && s.allowsFaults() && !s.yieldTwists(yield) {
					return
				}
			}
		}
	}
}

func (s *state) yieldTwists(yield func(*state) bool) bool {
	// With more than three replicas, all twists of all logs would take an hour. So there none may lag by more than one step of a move.
	kinds := twistKinds
	lags := func(length uint64) bool { return length+2 < s.longest() }
	if len(s.replicas) > 3 && slices.ContainsFunc(s.length[:len(s.replicas)], lags) {
		kinds = plain + 1
	}
	for s.twist = range kinds {
		for s.twisted = range s.replicas {
			if s.allowsTwist() && !s.yieldKnowledge(0, yield) {
				return false
			}
		}
	}
	return true
}

// yieldKnowledge varies what the replicas from the i-th on have applied.
func (s *state) yieldKnowledge(i int, yield func(*state) bool) bool {
	if i == len(s.replicas) {
		return yield(s)
	}
	s.applied[i] = false
	if !s.yieldKnowledge(i+1, yield) {
		return false
	}
	change := s.lastChange(s.kept(i))
	if change == 0 || change > s.commit {
		return true
	}
	s.applied[i] = true
	return s.yieldKnowledge(i+1, yield)
}
