package conformance

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// workers is a consumer group of that name.
type workers struct{ stream, topic string }

const groupName = "workers"

func (w workers) args() Args {
	return Args{Stream: w.stream, Topic: w.topic, Consumer: &Consumer{"group", groupName}, Strategy: &next}
}

// newGroup makes a topic with a group. Each partition has so many messages, "partition/number".
func (s *Session) newGroup(partitions uint32, messages int) workers {
	s.Helper()
	w := workers{}
	w.stream, w.topic = s.NewTopic(partitions)
	for p := range partitions {
		if messages > 0 {
			s.Send(w.stream, w.topic, p, Texts(inPartition(p, messages)...)...)
		}
	}
	s.CreateGroup(w.stream, w.topic, groupName)
	return w
}

func inPartition(partition uint32, messages int) []string {
	out := make([]string, messages)
	for i := range out {
		out[i] = fmt.Sprint(partition, "/", i)
	}
	return out
}

// member is a connection that has joined a group.
type member struct {
	*Session
	workers
}

// join connects once more and joins.
func (s *Session) join(w workers) *member {
	s.Helper()
	m := &member{s.As(root()), w}
	m.JoinGroup(w.stream, w.topic, groupName)
	return m
}

func (m *member) leave() { m.Helper(); m.LeaveGroup(m.stream, m.topic, groupName) }

// goAway ends the connection without having left the group.
func (m *member) goAway() {
	m.Helper()
	if err := m.client.Close(); err != nil {
		m.Fatal(err)
	}
}

// assigned are the partitions that the server lets the member poll; ok = it is one.
func (m *member) assigned() (partitions []uint32, ok bool) {
	m.Helper()
	var got wire.GroupAssignment
	if c, ours := m.client.(goClient); ours {
		a, err := c.SyncConsumerGroup(m.Context(), m.stream, m.topic, groupName)
		if errors.Is(err, client.ErrNotFound) {
			return nil, false
		}
		m.judge("sync_consumer_group", err)
		return a.Partitions, true
	}
	request := &wire.SyncConsumerGroup{Stream: wire.Name(m.stream), Topic: wire.Name(m.topic), Group: wire.Name(groupName)}
	reply := m.Raw(uint32(request.Code()), request.Append(nil))
	if len(reply) == 0 {
		return nil, false
	}
	if err := got.Decode(reply); err != nil {
		m.Fatal(err)
	}
	return got.Partitions, true
}

func (m *member) wantAssigned(want ...uint32) {
	m.Helper()
	if got, _ := m.assigned(); !slices.Equal(got, want) {
		m.Errorf("assigned are %v, want %v", got, want)
	}
}

// poll asks for what comes next in one partition; ok = the member may have it.
func (m *member) poll(partition, count uint32, commit bool) (messages int, ok bool) {
	m.Helper()
	if _, ours := m.client.(goClient); ours {
		a := m.args()
		a.Partition, a.Count, a.AutoCommit = partition, count, commit
		got := m.Poll(a)
		return len(got.Messages), got.Partition != wire.PollResync
	}
	request := &wire.PollMessages{
		Consumer: wire.GroupConsumer(wire.Name(groupName)), Stream: wire.Name(m.stream), Topic: wire.Name(m.topic),
		Partition: wire.SomePartition(partition), Strategy: wire.FromNext(), Count: count, AutoCommit: commit,
	}
	var got wire.PolledMessages
	reply := m.Raw(uint32(request.Code()), request.Append(nil))
	if speaks012(m.tool) {
		reply = slices.Delete(reply, wire.PollReplyPrefix, wire.PollReplyPrefix+command.ContextSize)
	}
	if err := got.Decode(reply); err != nil {
		m.Fatal(err)
	}
	return int(got.Count), got.PartitionID != wire.PollResync
}

func (m *member) store(partition uint32, offset uint64) {
	m.Helper()
	m.StoreOffset(Consumer{"group", groupName}, m.stream, m.topic, partition, offset)
}

// work polls what comes next, and commits it. Released clients choose one of the member's partitions, in turn; ours is told each.
func (m *member) work(count uint32) (got []string) {
	m.Helper()
	a := m.args()
	a.Count, a.AutoCommit = count, true
	if _, ours := m.client.(goClient); !ours {
		return m.Poll(a).Payloads()
	}
	partitions, _ := m.assigned()
	for _, a.Partition = range partitions {
		got = append(got, m.Poll(a).Payloads()...)
	}
	return got
}

// even waits until the group has so many members, who have all partitions among them, none twice, and as many as each other or one more.
func (s *Session) even(w workers, members int) {
	s.Helper()
	s.Eventually(fmt.Sprint("an even split among ", members), func() bool {
		g := s.GetGroup(w.stream, w.topic, groupName)
		var all []uint32
		low, high := g.Partitions, uint32(0)
		for _, m := range g.List {
			n := uint32(len(m.Partitions))
			low, high, all = min(low, n), max(high, n), append(all, m.Partitions...)
		}
		s.onlyOnce(all)
		return len(g.List) == members && len(all) == int(g.Partitions) && high-low <= 1
	})
}

func (s *Session) onlyOnce(all []uint32) {
	s.Helper()
	slices.Sort(all)
	if len(slices.Compact(slices.Clone(all))) != len(all) {
		s.Fatalf("a partition has two owners: %v", all)
	}
}

// patientGroups has a row fail where a partition would wait for the timeout.
var patientGroups = whippettest.WithConfig(func(c *server.Config) {
	c.Groups.RebalancingTimeout = time.Hour
})

// hastyGroups has members hand over a second after they were asked to, whatever they did not commit.
var hastyGroups = whippettest.WithConfig(func(c *server.Config) {
	c.Groups.RebalancingTimeout = time.Second
})

// The first member of a group is assigned all partitions, and several members share them.
func TestK01MembersShareThePartitions(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(3, 0)
		s.join(w).wantAssigned(0, 1, 2)
		s.even(w, 1)
		s.join(w)
		s.even(w, 2)
		s.join(w)
		s.even(w, 3)
	})
}

// A single member reads all messages of all partitions, whether they were sent by key or balanced.
func TestK02OneMemberReadsAll(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(3, 0)
		m := s.join(w)
		sent := numbered(30)
		for i, text := range sent {
			to := Partitioning{Kind: "balanced"}
			if i%2 == 0 {
				to = Partitioning{Kind: "key", Key: []byte(text)}
			}
			s.SendTo(w.stream, w.topic, to, Texts(text)...)
		}
		var got []string
		s.Eventually("all messages", func() bool { got = append(got, m.work(10)...); return len(got) >= len(sent) })
		slices.Sort(got)
		slices.Sort(sent)
		s.Is("messages", got, sent)
	})
}

// Three members read each message once, and messages with the same key go to the same member.
func TestK03MembersReadEachMessageOnce(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(3, 0)
		members := []*member{s.join(w), s.join(w), s.join(w)}
		s.even(w, 3)
		for i, text := range numbered(30) {
			key := fmt.Sprint("key ", i%5)
			s.SendTo(w.stream, w.topic, Partitioning{Kind: "key", Key: []byte(key)}, Texts(key+", "+text)...)
		}
		seen, owner := map[string]bool{}, map[string]int{}
		s.Eventually("all messages", func() bool {
			for i, m := range members {
				for _, text := range m.work(10) {
					key, _, _ := strings.Cut(text, ",")
					if before, known := owner[key]; seen[text] || known && before != i {
						s.Fatalf("%q came to member %d, and its key before to member %d", text, i, before)
					}
					seen[text], owner[key] = true, i
				}
			}
			return len(seen) == 30
		})
	})
}

// A member that commits half of the messages and reconnects receives exactly the other half.
func TestK04MemberComesBack(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(1, 10)
		m := s.join(w)
		s.Is("first half", m.work(5), inPartition(0, 10)[:5])
		m.goAway()
		s.Eventually("the end of the session", func() bool { return s.GetGroup(w.stream, w.topic, groupName).Members == 0 })
		s.Is("second half", s.join(w).work(10), inPartition(0, 10)[5:])
	})
}

// Deleting a group deletes its offsets: a new group with the same name starts at the first message.
func TestK05DeletedGroupForgets(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(1, 5)
		s.Is("messages", len(s.join(w).work(5)), 5)
		s.DeleteGroup(w.stream, w.topic, groupName)
		s.CreateGroup(w.stream, w.topic, groupName)
		s.Is("messages for the new group", len(s.join(w).work(5)), 5)
	})
}

// Creating a duplicate group fails and does not affect the existing one.
func TestK06GroupExists(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(1, 3)
		s.Refused(wire.ErrConsumerGroupNameAlreadyExists).CreateGroup(w.stream, w.topic, groupName)
		m := s.join(w)
		s.Refused(wire.ErrConsumerGroupNameAlreadyExists).CreateGroup(w.stream, w.topic, groupName)
		s.even(w, 1)
		s.Is("messages", len(m.work(5)), 3)
	})
}

// waits has a client's own consumer wait for three messages in an empty topic while something happens to the node, then sends them.
func waits(t *testing.T, happens func(*Session, *whippettest.Server)) {
	t.Helper()
	eachAlone(t, func(s *Session, node *whippettest.Server) {
		if s.tool == "http" || s.tool == "cli" {
			s.Skip("the client has no consumer that outlives a connection")
		}
		stream, topic := s.NewTopic(1)
		var got []Message
		wait := s.start(1, func(_ int, c Tool) (err error) {
			a := Args{Stream: stream, Topic: topic, Consumer: &Consumer{"group", groupName}, Strategy: &next, Count: 3}
			got, err = consume(s.Context(), c, a)
			return err
		})
		s.Eventually("a member", func() bool {
			groups := s.GetGroups(stream, topic)
			return len(groups) == 1 && groups[0].Members == 1
		})
		happens(s, node)
		s.Eventually("a connection for the sender", func() bool {
			args := Args{Stream: stream, Topic: topic, Partitioning: &Partitioning{Kind: "partition"}, Messages: Texts("a", "b", "c")}
			return s.client.Do(s.Context(), "send_messages", args, nil) == nil
		})
		wait()
		s.Is("messages", Polled{Messages: got}.Payloads(), []string{"a", "b", "c"})
	})
}

// A consumer waiting on an empty partition receives messages sent after a server restart.
func TestK07WaitingOverARestart(t *testing.T) {
	waits(t, func(_ *Session, node *whippettest.Server) { node.Restart() })
}

// silent has a member that never pings, on a node that soon takes offence. Released clients always ping.
func silent(t *testing.T, then func(other *member, silent *client.Client)) {
	t.Helper()
	ofGo(t, func(s *Session, node *whippettest.Server) {
		c, err := client.Connect(s.Context(), node.ConnectionString(), client.With(func(o *client.Options) { o.HeartbeatInterval = time.Hour }))
		if err != nil {
			s.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		w := s.newGroup(2, 1)
		if err := c.JoinConsumerGroup(s.Context(), w.stream, w.topic, groupName); err != nil {
			s.Fatal(err)
		}
		other := s.join(w)
		s.Eventually("all partitions for the member that pings", func() bool {
			if !other.stay() {
				return false
			}
			g := s.GetGroup(w.stream, w.topic, groupName)
			got, _ := other.assigned()
			return len(got) == 2 && len(g.List) == 1 && len(g.List[0].Partitions) == 2
		})
		then(other, c)
	}, whippettest.WithConfig(func(c *server.Config) { c.Heartbeat.Interval = 500 * time.Millisecond }))
}

// stay shows that a member is alive, and joins again if a stall of the machine has had it evicted.
func (m *member) stay() bool {
	return m.client.Do(m.Context(), "join_consumer_group", Args{Stream: m.stream, Topic: m.topic, Group: groupName}, nil) == nil
}

// A member that stops sending heartbeats is evicted, and its partitions are reassigned.
func TestK08SilentMember(t *testing.T) { silent(t, func(*member, *client.Client) {}) }

// A member evicted for missed heartbeats logs in and rejoins.
func TestK09SilentMemberComesBack(t *testing.T) {
	silent(t, func(m *member, c *client.Client) {
		m.Eventually("a partition for each member", func() bool {
			if c.JoinConsumerGroup(m.Context(), m.stream, m.topic, groupName) != nil || !m.stay() {
				return false
			}
			members := m.GetGroup(m.stream, m.topic, groupName).List
			return len(members) == 2 && len(members[0].Partitions) == 1 && len(members[1].Partitions) == 1
		})
	})
}

// No partition is assigned to two members, however often clients disconnect and reconnect.
func TestK10NoPartitionTwice(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(3, 1)
		m := s.join(w)
		for range 5 {
			other := s.join(w)
			m.goAway()
			m = other
			mine, _ := m.assigned()
			var all []uint32
			for _, one := range s.GetGroup(w.stream, w.topic, groupName).List {
				all = append(all, one.Partitions...)
			}
			s.onlyOnce(all)
			s.onlyOnce(mine)
		}
		s.even(w, 1)
	})
}

// Assignment is sticky: a new member takes only the other members' surplus partitions.
func TestK11NewMemberTakesTheExcess(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(6, 0)
		members := []*member{s.join(w)}
		for len(members) < 4 {
			var before [][]uint32
			for _, m := range members {
				had, _ := m.assigned()
				before = append(before, had)
			}
			members = append(members, s.join(w))
			s.even(w, len(members))
			for i, had := range before {
				has, _ := members[i].assigned()
				for _, p := range has {
					if !slices.Contains(had, p) {
						s.Errorf("member %d of %d had %v and has %v", i, len(members), had, has)
					}
				}
			}
		}
	})
}

// handOver has a member with partitions 0 and 1, whose three messages it polled and did not commit, when a second one joins.
func handOver(t *testing.T, then func(s *Session, first, second *member)) {
	t.Helper()
	eachAlone(t, func(s *Session, _ *whippettest.Server) {
		w := s.newGroup(2, 3)
		a := s.join(w)
		a.poll(1, 9, false)
		then(s, a, s.join(w))
	}, patientGroups)
}

// During a partition's transfer, neither its old nor its new owner can poll it.
func TestK12PartitionOnItsWay(t *testing.T) {
	handOver(t, func(_ *Session, first, second *member) {
		first.wantAssigned(0)
		second.wantAssigned()
		for _, m := range []*member{first, second} {
			if n, ok := m.poll(1, 9, false); ok || n > 0 {
				m.Errorf("%d messages of a partition that is on its way", n)
			}
		}
	})
}

// A transfer completes when the old owner commits what it polled, leaves the group, or times out.
func TestK13EndOfAHandOver(t *testing.T) {
	eachAlone(t, func(patient *Session, _ *whippettest.Server) {
		for what, messages := range map[string]int{"commits": 0, "leaves": 3, "does nothing more": 3} {
			s := patient
			if what == "does nothing more" {
				s = connect(s.T, s.tool, whippettest.Start(s.T, hastyGroups).Bound(), root())
			}
			w := s.newGroup(2, 3)
			first := s.join(w)
			first.poll(1, 9, false)
			second := s.join(w)
			switch what {
			case "commits":
				first.store(1, 2)
			case "leaves":
				first.leave()
			}
			s.Eventually("the partition", func() bool { got, _ := second.assigned(); return slices.Contains(got, 1) })
			got, ok := second.poll(1, 9, false)
			s.Is("messages for the new owner when the former "+what, []any{got, ok}, []any{messages, true})
		}
	}, patientGroups)
}

// A partition that was never polled is transferred immediately.
func TestK14NeverPolled(t *testing.T) {
	eachAlone(t, func(s *Session, _ *whippettest.Server) {
		w := s.newGroup(2, 3)
		first := s.join(w)
		s.join(w).wantAssigned(1)
		first.wantAssigned(0)
	}, patientGroups)
}

// If the new owner leaves during a transfer, the partition stays with its old owner or goes to another member.
func TestK15TargetLeaves(t *testing.T) {
	handOver(t, func(s *Session, first, second *member) {
		second.leave()
		first.wantAssigned(0, 1)
		s.even(first.workers, 1)
	})
}

// A member that leaves does not cancel the transfers of other members.
func TestK16OthersGoOn(t *testing.T) {
	eachAlone(t, func(s *Session, _ *whippettest.Server) {
		w := s.newGroup(3, 3)
		first := s.join(w)
		for p := range uint32(3) {
			first.poll(p, 9, false)
		}
		second, third := s.join(w), s.join(w) // partition 2 is on its way to the second one, 1 to the third
		third.leave()
		second.wantAssigned()
		if _, ok := second.poll(2, 9, false); ok {
			s.Error("a hand-over ended because another member left")
		}
		first.store(2, 2)
		s.Eventually("the partition", func() bool { got, _ := second.assigned(); return slices.Equal(got, []uint32{2}) })
	}, patientGroups)
}

// Up to 16 members, joining sequentially or concurrently, reach a balanced assignment.
func TestK17ManyMembers(t *testing.T) {
	each(t, func(s *Session) {
		for _, partitions := range []uint32{16, 21} {
			w := s.newGroup(partitions, 0)
			for n := range 6 {
				s.join(w)
				s.even(w, n+1)
			}
			s.together(10, func(_ int, c Tool) error {
				return c.Do(s.Context(), "join_consumer_group", Args{Stream: w.stream, Topic: w.topic, Group: groupName}, nil)
			})
			s.even(w, 16)
		}
	})
}

// Several members that join a small group share the surplus partitions of the existing members.
func TestK18SharedExcess(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(12, 0)
		s.join(w)
		s.join(w)
		s.even(w, 2)
		for range 4 {
			s.join(w)
		}
		s.even(w, 6)
	})
}

// The assignment stays balanced while members join and leave, and no member is idle.
func TestK19MembersComeAndGo(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(10, 0)
		var members []*member
		for range 8 {
			members = append(members, s.join(w))
		}
		for _, i := range []int{0, 5, 3} {
			members[i].leave()
			s.even(w, 7)
			members[i] = s.join(w)
			s.even(w, 8)
		}
	})
}

// reading has members read a topic until every message that was sent came, each of them once.
type reading struct {
	*Session
	seen map[string]int
}

func (r *reading) read(members ...*member) {
	r.Helper()
	for i, m := range members {
		for _, text := range m.work(5) {
			if before, again := r.seen[text]; again {
				r.Fatalf("%s came to member %d, and before to member %d", text, i, before)
			}
			r.seen[text] = i
		}
	}
}

// Partitions added during consumption are assigned evenly, and no message is lost or duplicated.
func TestK20PartitionsAreAdded(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(2, 20)
		members := []*member{s.join(w), s.join(w)}
		s.even(w, 2)
		r := &reading{s, map[string]int{}}
		r.read(members...)
		s.CreatePartitions(w.stream, w.topic, 4)
		for p := uint32(2); p < 6; p++ {
			s.Send(w.stream, w.topic, p, Texts(inPartition(p, 10)...)...)
			r.read(members...)
		}
		s.Eventually("all messages", func() bool { r.read(members...); return len(r.seen) == 2*20+4*10 })
		s.even(w, 2)
	})
}

// Deleting partitions with uncommitted messages leaves a valid assignment.
func TestK21PartitionsAreDeleted(t *testing.T) {
	eachAlone(t, func(s *Session, _ *whippettest.Server) {
		w := s.newGroup(6, 5)
		first, second := s.join(w), s.join(w)
		s.even(w, 2)
		for _, m := range []*member{first, second} {
			mine, _ := m.assigned()
			for _, p := range mine {
				m.poll(p, 3, false)
			}
		}
		s.DeletePartitions(w.stream, w.topic, 3)
		s.even(w, 2)
		s.Is("partitions", s.GetGroup(w.stream, w.topic, groupName).Partitions, uint32(3))
	}, hastyGroups)
}

// Rapidly adding and deleting partitions during consumption leaves a valid assignment.
func TestK22PartitionsComeAndGo(t *testing.T) {
	eachAlone(t, func(s *Session, _ *whippettest.Server) {
		w := s.newGroup(3, 30)
		members := []*member{s.join(w), s.join(w), s.join(w)}
		for i := range uint32(6) {
			s.CreatePartitions(w.stream, w.topic, 1+i)
			for _, m := range members {
				if speaks012(s.tool) {
					m.NewStream() // a change of its own makes the client drop the routes of deleted partitions, which would get error 87
				}
				m.work(1)
			}
			s.DeletePartitions(w.stream, w.topic, 1+i)
		}
		s.even(w, 3)
	}, hastyGroups)
}

// A member that replaces a departed one gets a new assignment, not the departed member's.
func TestK23PlaceOfAnother(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(4, 0)
		a, b := s.join(w), s.join(w)
		s.even(w, 2)
		a.leave()
		b.wantAssigned(0, 1, 2, 3)
		c := s.join(w)
		s.even(w, 2)
		had, _ := b.assigned()
		has, _ := c.assigned()
		s.onlyOnce(append(had, has...))
	})
}

// During a rebalance, no message is delivered to two members.
func TestK24NoMessageTwice(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(4, 30)
		members := []*member{s.join(w)}
		r := &reading{s, map[string]int{}}
		for range 3 {
			r.read(members...)
			members = append(members, s.join(w))
		}
		s.Eventually("all messages", func() bool { r.read(members...); return len(r.seen) == 4*30 })
	})
}

// A member whose group was deleted gets an error on its next poll instead of waiting forever.
func TestK25GroupIsDeletedUnderAMember(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(1, 0)
		m := s.join(w)
		s.Is("messages of an empty topic", len(m.work(1)), 0)
		s.DeleteGroup(w.stream, w.topic, groupName)
		if _, ours := m.client.(goClient); ours {
			if _, ok := m.assigned(); ok {
				s.Error("still a member")
			}
			return
		}
		a := m.args()
		a.Count = 1
		if s.tool == "rust012" { // it does not check the membership itself
			m.Refused(wire.ErrConsumerGroupPartitionNotOwned).Poll(a)
			return
		}
		m.Refused(wire.ErrConsumerGroupMemberNotFound, wire.ErrConsumerGroupIdNotFound).Poll(a)
	})
}

// Join and leave errors identify what is missing: the stream, topic, group or membership.
func TestK26FailuresOfJoinAndLeave(t *testing.T) {
	each(t, func(s *Session) {
		w := s.newGroup(1, 0)
		for _, do := range []func(s *Session, stream, topic, group ID){(*Session).JoinGroup, (*Session).LeaveGroup} {
			do(s.Refused(wire.ErrStreamIdNotFound), "missing", w.topic, groupName)
			do(s.Refused(wire.ErrTopicIdNotFound), w.stream, "missing", groupName)
			do(s.Refused(wire.ErrConsumerGroupIdNotFound), w.stream, w.topic, "missing")
		}
		s.Refused(wire.ErrConsumerGroupMemberNotFound).LeaveGroup(w.stream, w.topic, groupName)
	})
}

// A consumer that fails to rejoin retries until it succeeds.
func TestK27JoiningAgain(t *testing.T) {
	waits(t, func(s *Session, node *whippettest.Server) {
		address := node.Addr()
		node.Stop()
		l, err := new(net.ListenConfig).Listen(s.Context(), "tcp", address)
		if err != nil {
			s.Fatal(err)
		}
		for range 3 { // attempts that come to nothing
			c, err := l.Accept()
			if err != nil {
				s.Fatal(err)
			}
			_ = c.Close()
		}
		if err := l.Close(); err != nil {
			s.Fatal(err)
		}
		node.Restart()
	})
}
