package recovery

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

var rewrite = flag.Bool("rewrite", false, "replace the expected output in testdata with the actual output")

// TestScripts runs the scripts in testdata. Each step is a command, a line of dashes, and the expected output. The election timeout is
// 4 ticks, and messages arrive within their tick.
//
//	nodes N                N voters in term 1 with 10 entries each, without a leader
//	lead N                 node N leads in the next term
//	knows-leader N LEADER  node N follows LEADER, or nobody if that is 0
//	no-slot N, slot N      node N has to wait for an election slot, and gets one
//	lose-tail N LAST       node N restarts suspect with LAST entries
//	lose-votes N           node N restarts with an empty directory
//	damage N               node N finds corruption in its log
//	has-offsets            the nodes store messages, so a winner checks whether its log is truncated
//	end-truncation N       the leader N has committed an entry that accounts for the loss
//	cut N, join N          node N becomes unreachable, and reachable again
//	tick N                 N ticks pass
//	vote N CANDIDATE       whether node N would consider a vote request
//	probe N FOLLOWER       the leader N asks whether a follower has recovered
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d scripts, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			script, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			c := &cluster{t: t}
			var steps []string
			for step := range strings.SplitSeq(strings.TrimSpace(string(script)), "\n\n") {
				head, want, _ := strings.Cut(step+"\n", "----\n")
				lines := strings.Split(strings.TrimSpace(head), "\n")
				got := c.run(strings.Fields(lines[len(lines)-1]))
				if got != want && !*rewrite {
					t.Errorf("%s----\n%swant\n%s", head, got, want)
				}
				steps = append(steps, head+"----\n"+got)
			}
			if *rewrite {
				if err := os.WriteFile(file, []byte(strings.Join(steps, "\n")), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

type cluster struct {
	t      *testing.T
	nodes  []*node
	queue  []func() // messages in flight and pending disk writes
	output strings.Builder

	hasOffsets bool
}

// node is a replica with a minimal raft: an append copies the whole log, and a candidate wins with a quorum of permitted votes.
type node struct {
	c       *cluster
	id      uint64
	machine Machine
	status  Status
	damaged bool
	cut     bool

	backlogged bool
}

func (c *cluster) run(command []string) string {
	c.output.Reset()
	var args [2]uint64
	for i, text := range command[1:] {
		var err error
		if args[i], err = strconv.ParseUint(text, 10, 64); err != nil {
			c.t.Fatal(err)
		}
	}
	switch command[0] {
	case "nodes":
		state := &raftpb.ConfState{}
		for id := range args[0] {
			state.Voters = append(state.Voters, id+1)
		}
		for _, id := range state.Voters {
			n := &node{c: c, id: id, status: Status{Members: membership.New(id, state), Term: 1, LogIndex: 10, LastIndex: 10}}
			n.machine.Init(n, id<<32, 4, 0)
			c.nodes = append(c.nodes, n)
		}
	case "has-offsets":
		c.hasOffsets = true
	case "tick":
		for range args[0] {
			for _, n := range c.nodes {
				n.tick()
			}
			c.deliver()
		}
	default:
		c.nodes[args[0]-1].run(command[0], args[1])
	}
	return c.output.String()
}

func (c *cluster) deliver() {
	for len(c.queue) > 0 {
		f := c.queue[0]
		c.queue = c.queue[1:]
		f()
	}
}

func (n *node) run(command string, arg uint64) {
	switch command {
	case "lead":
		n.lead()
	case "knows-leader":
		n.status.Leader = arg
	case "no-slot", "slot":
		n.backlogged = command == "no-slot"
	case "lose-tail":
		n.restart(nodedir.TailLost, arg)
	case "lose-votes":
		n.restart(nodedir.TailLost|nodedir.VotesLost|nodedir.LogLost, 0)
	case "end-truncation":
		n.machine.EndTruncation()
	case "damage":
		n.damaged = true
	case "cut", "join":
		n.cut = command == "cut"
	case "vote":
		n.print("may vote for node %d: %t", arg, n.machine.AllowIncoming(message(raftpb.MsgVote, arg, n.id, n.status.Term+1, 0)))
	case "probe":
		n.machine.Probe(arg)
		n.c.deliver()
		n.print("considers node %d suspect: %t", arg, n.machine.FollowerSuspect(arg))
	default:
		n.c.t.Fatalf("unknown command %q", command)
	}
}

func (n *node) print(format string, args ...any) {
	fmt.Fprintf(&n.c.output, "node %d %s\n", n.id, fmt.Sprintf(format, args...))
}

func message(kind raftpb.MessageType, from, to, term, index uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, From: &from, To: &to, Term: &term, Index: &index}
}

// passes reports whether a message gets from one node's raft to another's.
func (n *node) passes(kind raftpb.MessageType, to *node, term uint64) bool {
	m := message(kind, n.id, to.id, term, n.status.LogIndex)
	return n != to && !n.cut && !to.cut && n.machine.AllowOutgoing(m) && to.machine.AllowIncoming(m)
}

func (n *node) restart(lost nodedir.Suspicion, last uint64) {
	n.status = Status{Members: n.status.Members, Term: n.status.Term, LogIndex: last, LastIndex: last}
	n.machine.ForgetFollowers()
	n.machine.Reopen(lost)
}

func (n *node) lead() {
	st := &n.status
	st.Term++
	st.State, st.Leader, st.LeadTerm = raft.StateLeader, n.id, st.Term
	n.print("leads in term %d with %d entries", st.Term, st.LogIndex)
	if n.c.hasOffsets {
		n.machine.Elected()
		n.print("has a truncated log: %t", n.machine.Truncated())
	}
}

func (n *node) tick() {
	if n.status.State != raft.StateLeader {
		if n.machine.Suspicion() != 0 {
			n.machine.Tick()
		}
		return
	}
	n.machine.TryClear()
	for _, f := range n.c.nodes {
		if st := &f.status; n.passes(raftpb.MsgApp, f, n.status.Term) {
			if st.LogIndex != n.status.LogIndex {
				f.print("catches up to index %d", n.status.LogIndex)
			}
			st.Leader, st.Term, st.LogIndex, st.LastIndex = n.id, n.status.Term, n.status.LogIndex, n.status.LogIndex
			f.passes(raftpb.MsgAppResp, n, st.Term)
		}
	}
}

func (n *node) Status() Status {
	st := n.status
	st.Electorate = st.Members.Peers()
	return st
}

func (n *node) DescribeLog(uint64) (uint64, bool, error) { return 1, n.damaged, nil }

func (n *node) ForgetLeader() { n.status.Leader = 0 }

func (n *node) Send(m side.Message) {
	to := n.c.nodes[m.To-1]
	if m.From = n.id; n.cut || to.cut {
		return
	}
	if m.Kind == side.Goal {
		n.print("gives node %d the goal %d", m.To, m.Index)
	}
	n.c.queue = append(n.c.queue, func() { to.machine.Step(m) })
}

func (n *node) ClaimSlot() bool { return !n.backlogged }

func (n *node) Campaign() {
	n.c.queue = append(n.c.queue, func() {
		votes, term := 1, n.status.Term+1
		for _, v := range n.c.nodes {
			if n.passes(raftpb.MsgVote, v, term) && v.passes(raftpb.MsgVoteResp, n, term) {
				votes++
			}
		}
		if votes >= n.status.Members.Quorum() {
			n.lead()
		}
	})
}

func (n *node) ResetProgress(id uint64) bool {
	n.print("resets the progress of node %d", id)
	return true
}

func (n *node) Clear(nodedir.Suspicion, uint64) bool {
	n.c.queue = append(n.c.queue, func() {
		if n.machine.Cleared(true) {
			n.print("has recovered")
		}
	})
	return true
}
