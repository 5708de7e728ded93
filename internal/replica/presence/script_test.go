package presence

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
)

var rewrite = flag.Bool("rewrite", false, "write into testdata what the scripts say now")

// TestScripts runs the scripts in testdata. Each step is a line with a command, a line of dashes, and what the nodes do then.
//
//	nodes N        N nodes with a replica each; node 1 leads
//	tick N         N ticks pass
//	write          the leader appends an entry, and everybody who can be reached has it
//	fence N        the replica on node N stops for good, as after a flush that failed
//	cut N, join N  node N cannot be reached, and can be again
//	pause N, go N  the process of node N stands still, and goes on
//	kill N, start N
//	goodbye N      node N leaves in order
//	transfer N M   node N tells M to take over, which does not happen
//	slots N M      each backlog of node N has M slots
//	show           what each node is
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d scripts, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			var s *scene
			var now strings.Builder
			for step := range strings.SplitSeq(strings.TrimSpace(string(b)), "\n\n") {
				head, want, found := strings.Cut(step+"\n", "----\n")
				now.WriteString(head)
				if !found { // a comment of its own
					now.WriteString("\n")
					continue
				}
				lines := strings.Split(strings.TrimSpace(head), "\n")
				command := strings.Fields(lines[len(lines)-1])
				if command[0] == "nodes" {
					s = newScene(t)
				}
				if got := s.do(command); got != want && !*rewrite {
					t.Errorf("%s:\n%swant\n%s", strings.Join(command, " "), got, want)
				}
				now.WriteString("----\n" + s.said.String() + "\n")
			}
			if *rewrite {
				if err := os.WriteFile(file, []byte(strings.TrimSuffix(now.String(), "\n")), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

const (
	testGroup = group.ID(5 << 20)
	testTick  = 100 * time.Millisecond
)

// scene is a number of nodes with one shard each, and one group.
type scene struct {
	t     *testing.T
	nodes []*actor
	now   time.Duration
	said  strings.Builder
}

// actor is a node, and its replica of the group as far as presence is concerned: an election is won by who is not refused.
type actor struct {
	s      *scene
	id     uint64
	table  *Table
	group  *Group
	starts uint64
	dead   bool
	cut    bool
	paused bool
	queue  []func() // what has arrived
	told   bool     // what it is was said

	fenced, leads      bool
	leaderDown         bool
	leader, term, last uint64
}

func newScene(t *testing.T) *scene { return &scene{t: t, now: time.Hour} }

func (s *scene) say(format string, args ...any) { fmt.Fprintf(&s.said, format+"\n", args...) }

func (s *scene) do(command []string) string {
	s.said.Reset()
	numbers := [2]uint64{}
	for i, arg := range command[1:] {
		if _, err := fmt.Sscan(arg, &numbers[i]); err != nil {
			s.t.Fatalf("%v: %v", command, err)
		}
	}
	var n *actor
	if id := numbers[0]; id > 0 && id <= uint64(len(s.nodes)) {
		n = s.nodes[id-1]
	}
	switch command[0] {
	case "nodes":
		for id := range numbers[0] {
			s.nodes = append(s.nodes, &actor{s: s, id: id + 1})
		}
		for _, n := range s.nodes {
			n.start()
		}
		s.nodes[0].lead(1)
	case "tick":
		for range numbers[0] {
			s.tick()
		}
	case "write":
		s.write()
	case "fence":
		n.fenced = true
		n.group.Resign()
		n.leads, n.leader = false, 0
		n.group.Deposed()
	case "cut", "join":
		n.cut = command[0] == "cut"
	case "pause", "go":
		n.paused = command[0] == "pause"
	case "kill":
		n.dead = true
	case "start":
		n.start()
	case "goodbye":
		n.group.EndLease()
		n.table.Goodbye()
		n.dead = true
	case "transfer":
		n.group.Wake()
		n.group.TransferBegun()
		n.group.TransferFailed(s.now, numbers[1])
	case "slots":
		n.table.pace.slots = int(numbers[1])
	case "show":
		for _, n := range s.nodes {
			s.say("node %d %s", n.id, n.show())
		}
	default:
		s.t.Fatalf("unknown command %v", command)
	}
	s.settle()
	return s.said.String()
}

func (n *actor) show() string {
	words := []string{"follows nobody"}
	switch {
	case n.dead:
		return "is dead"
	case n.fenced:
		return "is fenced"
	case n.leads:
		words[0] = fmt.Sprintf("leads term %d", n.term)
	case n.leader != 0:
		words[0] = fmt.Sprintf("follows node %d in term %d", n.leader, n.term)
	}
	if n.group.Asleep() {
		words = append(words, "asleep")
	}
	if n.leaderDown {
		words = append(words, "knows that it is down")
	}
	if n.group.Leased(n.s.now) {
		words = append(words, "with a lease")
	}
	return strings.Join(words, ", ")
}

// start makes the node's process, and links it to the others.
func (n *actor) start() {
	s := n.s
	n.starts++
	n.dead, n.fenced, n.leads, n.leader, n.queue = false, false, false, 0, nil
	n.table = New(s.now, Config{
		Node: n.id, Shard: 1, Shards: 1, Tick: testTick, ElectionTicks: 10, Restarted: n.starts > 1, Links: links{n},
		Logger: slog.New(slog.DiscardHandler),
	})
	n.group = &Group{}
	n.table.Add(n.group, testGroup, n)
	var voters []uint64
	for _, o := range s.nodes {
		voters = append(voters, o.id)
		if o != n && o.table != nil && !o.dead {
			n.table.Connected(s.now, o.peer())
			o.table.Connected(s.now, n.peer())
		}
	}
	n.group.Configure(voters, nil, nil)
}

func (n *actor) peer() Peer { return Peer{Node: n.id, Starts: n.starts, Shards: 1} }

func (n *actor) lead(term uint64) {
	n.leads, n.leader, n.term = true, n.id, term
	n.s.say("node %d leads term %d", n.id, term)
}

// tick is one of every node, one after the other.
func (s *scene) tick() {
	s.now += testTick
	for _, n := range s.nodes {
		if n.dead || n.paused {
			continue
		}
		if n.leads && !n.group.Asleep() {
			n.group.TrySleep(s.now)
			for _, o := range s.nodes {
				if o != n {
					n.group.Heartbeat(s.now, o.id, n.term, n.last, Epochs{})
				}
			}
		}
		n.turn()
		n.table.Campaign(s.now)
		n.table.Tick(s.now, 1)
		n.table.Send(s.now)
		s.settle()
	}
	for _, n := range s.nodes {
		if n.leads && !n.dead && n.group.Leased(s.now) &&
			slices.ContainsFunc(s.nodes, func(o *actor) bool { return o.leads && o.term > n.term }) {
			s.say("WRONG: node %d has a lease of term %d", n.id, n.term)
		}
		if asleep := n.group.Asleep(); asleep && !n.told {
			s.say("node %d sleeps", n.id)
		}
		n.told = n.group.Asleep()
	}
}

// turn takes what has arrived.
func (n *actor) turn() {
	queue := n.queue
	n.queue = nil
	for _, f := range queue {
		f()
	}
	n.table.Answer(n.s.now)
}

func (s *scene) settle() {
	for slices.ContainsFunc(s.nodes, func(n *actor) bool { return len(n.queue) > 0 && !n.paused && !n.dead }) {
		for _, n := range s.nodes {
			if !n.paused && !n.dead {
				n.turn()
			}
		}
	}
}

func (s *scene) write() {
	i := slices.IndexFunc(s.nodes, func(n *actor) bool { return n.leads && !n.dead && !n.paused && !n.cut })
	if i < 0 {
		s.say("nobody leads")
		return
	}
	last := s.nodes[i].last + 1
	for _, n := range s.nodes {
		if !n.dead && !n.paused && !n.cut && !n.fenced {
			n.last = last
			n.group.Wake()
		}
	}
}

// links are those of a node.
type links struct{ *actor }

func (l links) Control(to uint64, kind uint8, shard uint16, body []byte) bool {
	from, n := l.actor, l.s.nodes[to-1]
	if from.cut || n.cut || n.dead || shard != 1 && kind != KindGoodbye {
		return false
	}
	if kind == KindGoodbye {
		n.queue = append(n.queue, func() { n.table.Left(n.s.now, from.id) })
		return true
	}
	f := &Frame{}
	if err := f.Decode(from.id, kind, body); err != nil {
		n.s.t.Error(err)
	}
	n.queue = append(n.queue, func() { n.table.Receive(n.s.now, f) })
	return true
}

// State implements Replica.
func (n *actor) State() State {
	return State{
		Active: !n.fenced, Leads: n.leads, Serves: n.leads, Eligible: true, Pending: len(n.queue) > 0,
		Leader: n.leader, Term: n.term, Commit: n.last,
	}
}

// Idle implements Replica.
func (n *actor) Idle() bool {
	return !n.leads || !slices.ContainsFunc(n.s.nodes, func(o *actor) bool { return o.last != n.last && n.group.Up(o.id) })
}

// SleepsWithout implements Replica.
func (n *actor) SleepsWithout([]uint64) {}

// LeaderDown implements Replica.
func (n *actor) LeaderDown(down bool) { n.leaderDown = down }

// Woken implements Replica.
func (n *actor) Woken() {
	n.told = false
	n.leaderDown = false
	n.s.say("node %d wakes", n.id)
}

// Heartbeat implements Replica.
func (n *actor) Heartbeat(from, _, term, commit uint64) {
	if n.fenced || term < n.term || n.leader == from && n.term == term {
		return
	}
	if n.leads {
		n.leads = false
		n.group.Deposed()
	}
	n.leader, n.term, n.last = from, term, max(n.last, commit)
	n.group.Elected()
	n.s.say("node %d follows node %d in term %d", n.id, from, term)
}

// Acknowledged implements Replica.
func (n *actor) Acknowledged(uint64) bool { return true }

// Unfollow implements Replica.
func (n *actor) Unfollow() {
	if n.leader != 0 {
		n.leader = 0
		n.s.say("node %d follows nobody", n.id)
	}
}

// Campaign implements Replica.
func (n *actor) Campaign() bool {
	votes, term := 0, n.term
	for _, o := range n.s.nodes {
		if o == n {
			votes++
			continue
		}
		if o.dead || o.paused || o.cut || n.cut || o.fenced || o.group.Bound(n.s.now) {
			continue
		}
		o.group.Candidate(n.s.now, true, n.last >= o.last)
		if n.last >= o.last {
			votes++
			term = max(term, o.term)
		}
	}
	if votes <= len(n.s.nodes)/2 {
		n.s.say("node %d asks for votes in vain", n.id)
		return true
	}
	n.lead(term + 1)
	n.group.Elected()
	return true
}

// A cluster may have 255 nodes. The leader is the last that its follower has heard of.
func TestFollowerWakesItsLeaderAmongManyNodes(t *testing.T) {
	s := newScene(t)
	for id := range uint64(70) {
		s.nodes = append(s.nodes, &actor{s: s, id: id + 1})
	}
	for _, n := range s.nodes {
		n.start()
	}
	leader := s.nodes[69]
	leader.lead(1)
	if s.do([]string{"tick", "5"}); !leader.group.Asleep() {
		t.Fatal("the leader does not sleep")
	}
	s.do([]string{"fence", "1"})
	if s.do([]string{"tick", "2"}); leader.group.Asleep() {
		t.Error("the leader sleeps on, and counts on the promise of a follower that has stopped")
	}
}
