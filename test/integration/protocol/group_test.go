package protocol

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// everyHandOverEnds has a test fail where a partition would wait for the timeout.
func everyHandOverEnds(c *server.Config) { c.Groups.RebalancingTimeout = time.Hour }

// What clients read of groups.
func TestGroupCommands(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, testGroupCommands)
}

func testGroupCommands(t *testing.T, f *fleet.Fleet) {
	s := f.StartStandalone()
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(3)
	list := func(want int) (gs wire.Groups) {
		t.Helper()
		if r.Must(&wire.GetConsumerGroups{Stream: stream, Topic: topic}, &gs); len(gs.Groups) != want {
			t.Fatalf("groups %+v, want %d", gs, want)
		}
		return gs
	}
	list(0)
	var d wire.GroupDetails
	r.Must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, &d)
	if g := list(1).Groups[0]; g != d.Group || g.PartitionsCount != 3 || g.MembersCount != 0 {
		t.Errorf("created %+v, listed %+v", d, g)
	}
	// also while nobody is a member: it may have been one
	r.Want((&fleet.Member{Raw: r, Stream: stream, Topic: topic}).Store(0, 0), wire.ErrConsumerGroupPartitionNotOwned)
	r.Want(&wire.GetConsumerGroups{Stream: wire.ID(99), Topic: topic}, wire.ErrStreamIdNotFound)
	r.Want(&wire.GetConsumerGroup{Stream: stream, Topic: wire.ID(99), Group: fleet.GroupG}, wire.ErrTopicIdNotFound)
	for _, req := range []wire.Request{
		&wire.GetConsumerGroup{Stream: stream, Topic: topic, Group: wire.Name("none")},
		&wire.SyncConsumerGroup{Stream: stream, Topic: topic, Group: fleet.GroupG},
		&wire.SyncConsumerGroup{Stream: wire.ID(99), Topic: topic, Group: fleet.GroupG},
	} {
		if a := r.Must(req, nil); len(a.Body) != 0 {
			t.Errorf("%+v: %x", req, a.Body)
		}
	}
	m := r.Join(stream, topic)
	m.WantAssigned(0, 1, 2)
	other := fleet.Login(t, s).Join(stream, topic)
	if d = r.Group(stream, topic); len(d.Members) != 2 || len(d.Members[0].Partitions) != 2 || len(d.Members[1].Partitions) != 1 {
		t.Errorf("with two members: %+v", d)
	}
	var me wire.ClientDetails
	if r.Must(&wire.GetMe{}, &me); len(me.Groups) != 1 || me.Groups[0].GroupID != d.ID {
		t.Errorf("me %+v", me)
	}
	r.Send(stream, topic, wire.PartitionID(0), "a", "b")
	r.Must(m.Store(0, 1), nil)
	r.Must(&wire.DeleteConsumerGroup{Stream: stream, Topic: topic, Group: fleet.GroupG}, nil)
	list(0)
	if _, ok := other.Assigned(); ok {
		t.Error("a member of a group that is gone")
	}
	if _, ok := m.Next(0, 1, false); ok {
		t.Error("a poll for a group that is gone")
	}
	r.Must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, nil)
	if got, _ := r.Join(stream, topic).Next(0, 9, false); len(got) != 2 {
		t.Errorf("a new group of the same name begins with %v", got)
	}
}

// How far everybody is in each partition: groups from the first message on, single consumers where they have a place.
func TestLags(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	stream, topic := r.GroupTopic(2, 3)
	r.Must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 1}, nil)
	m := r.Join(stream, topic)
	r.Must(m.Store(1, 0), nil)
	billing := wire.SingleConsumer(wire.Name("billing"))
	r.Must(&wire.StoreConsumerOffset{Consumer: billing, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 2,
		Ack: wire.AckQuorum}, nil)
	key, _ := billing.OffsetKey()
	var got wire.Lags
	r.Must(&wire.GetLags{Stream: stream, Topic: topic}, &got)
	for i, l := range got.Lags {
		if waits := l.Waiting > 0; waits != (l.Messages() > 0) || l.Waiting > uint64(time.Hour.Microseconds()) {
			t.Errorf("%+v", l)
		}
		got.Lags[i].Waiting = 0
	}
	want := []wire.Lag{
		{PartitionID: 0, Kind: wire.ConsumerGroup, Next: 0, End: 3},
		{PartitionID: 0, Kind: wire.ConsumerSingle, ID: key, Next: 3, End: 3, Name: "billing", Stored: true, Offset: 2},
		{PartitionID: 1, Kind: wire.ConsumerGroup, Next: 1, End: 3, Stored: true}, {PartitionID: 2, Kind: wire.ConsumerGroup},
	}
	if !slices.Equal(got.Lags, want) || got.More != 0 {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if r.Must(&wire.GetLags{Stream: stream, Topic: topic, First: 2}, &got); len(got.Lags) != 1 {
		t.Errorf("from partition 2 on: %+v", got)
	}
	r.Must(&wire.GetLags{Stream: stream, Topic: topic, First: 1, OnlyFirst: true}, &got)
	if n := len(got.Lags); n == 0 || got.Lags[0].PartitionID != 1 || got.Lags[n-1].PartitionID != 1 {
		t.Errorf("only partition 1: %+v", got.Lags)
	}
	if r.Must(&wire.GetLags{Stream: stream, Topic: topic, First: 99}, &got); len(got.Lags) != 0 {
		t.Errorf("from partition 99 on: %+v", got)
	}
}

func TestLagsHideNamesAndGroupsFromAUserWhoMayOnlyPoll(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	root := fleet.Login(t, s)
	stream, topic := root.GroupTopic(1, 3)
	root.Must(&wire.StoreConsumerOffset{Consumer: wire.SingleConsumer(wire.Name("billing")), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Offset: 2, Ack: wire.AckQuorum}, nil)
	root.Must(&wire.CreateUser{Username: "poller", Password: "secret", Status: wire.UserActive,
		Permissions: &wire.Permissions{Global: wire.GlobalPermissions{PollMessages: true}}}, nil)
	var got wire.Lags
	poller := fleet.Dial(t, s)
	poller.Login("poller", "secret")
	poller.Must(&wire.GetLags{Stream: stream, Topic: topic, OnlyFirst: true}, &got)
	if len(got.Lags) != 1 || got.Lags[0].Name != "" || got.Lags[0].Offset != 2 {
		t.Errorf("got %+v", got)
	}
}

// A partition that was polled goes over when its owner commits, leaves, or has had its time; one that was not goes at once.
func TestHandOver(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second
	tests := map[string]func(t *testing.T, first *fleet.Member){
		"owner commits":          func(_ *testing.T, first *fleet.Member) { first.Must(first.Store(1, 2), nil) },
		"owner leaves":           func(_ *testing.T, first *fleet.Member) { first.Leave() },
		"owner loses connection": func(_ *testing.T, first *fleet.Member) { _ = first.Conn.Close() },
		"owner has had its time": func(*testing.T, *fleet.Member) {},
		"owner commits in pieces": func(_ *testing.T, first *fleet.Member) {
			first.Must(first.Store(1, 0), nil)
			first.Must(first.Store(1, 2), nil)
		},
	}
	for name, end := range tests {
		t.Run(name, func(t *testing.T) {
			onClock, change := fleet.OnEitherClock, everyHandOverEnds
			if name == "owner has had its time" {
				onClock, change = fleet.InVirtualTime, func(c *server.Config) { c.Groups.RebalancingTimeout = timeout }
			}
			onClock(t, func(t *testing.T, f *fleet.Fleet) {
				s := f.StartStandalone(change)
				r := fleet.Login(t, s)
				stream, topic := r.GroupTopic(2, 3)
				first := fleet.Login(t, s).Join(stream, topic)
				if got, ok := first.Next(1, 9, false); len(got) != 3 || !ok {
					t.Fatalf("polled %v, %v", got, ok)
				}
				began := time.Now()
				second := fleet.Login(t, s).Join(stream, topic)
				second.WantAssigned()
				first.WantAssigned(0)
				if _, ok := first.Next(1, 9, false); ok {
					t.Fatal("the owner polls what is on its way to another")
				}
				if _, ok := second.Next(1, 9, false); ok {
					t.Fatal("a partition that its owner is not done with was given away")
				}
				second.Want(second.Store(1, 0), wire.ErrConsumerGroupPartitionNotOwned)
				end(t, first)
				fleet.Eventually(t, func() bool { got, _ := second.Assigned(); return slices.Contains(got, 1) })
				got, ok := second.Next(1, 9, false)
				switch committed := name == "owner commits" || name == "owner commits in pieces"; {
				case !ok, committed && len(got) != 0, !committed && len(got) != 3:
					t.Errorf("polled %v, %v", got, ok)
				case name == "owner has had its time" && time.Since(began) < timeout:
					t.Errorf("handed over after %v", time.Since(began))
				}
				if name == "owner has had its time" {
					first.Want(first.Store(1, 2), wire.ErrConsumerGroupPartitionNotOwned)
				}
			})
		})
	}
	t.Run("never polled", func(t *testing.T) {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) { // a join waits only briefly for the transfer
			s := f.StartStandalone(everyHandOverEnds)
			r := fleet.Login(t, s)
			stream, topic := r.GroupTopic(2, 3)
			first := fleet.Login(t, s).Join(stream, topic)
			fleet.Login(t, s).Join(stream, topic).WantAssigned(1)
			first.WantAssigned(0)
		})
	})
}

// A member that comes back after half of the messages gets exactly the other half.
func TestMemberComesBack(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, everyHandOverEnds)
	stream, topic := fleet.Login(t, s).GroupTopic(2, 10)
	var got []string
	for range 2 {
		m := fleet.Login(t, s).Join(stream, topic)
		fleet.Eventually(t, func() bool { mine, _ := m.Assigned(); return len(mine) == 2 }) // the session before has ended
		for p := range uint32(2) {
			texts, _ := m.Next(p, 5, true)
			got = append(got, texts...)
		}
		_ = m.Conn.Close()
	}
	slices.Sort(got)
	if len(got) != 20 || len(slices.Compact(got)) != 20 {
		t.Errorf("got %v", got)
	}
}

// A member leaves while partitions are on their way to it and to another: its own go back or to who has fewest, and the other's goes on
// waiting for its owner.
func TestTargetOfHandOverLeaves(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, everyHandOverEnds)
	r := fleet.Login(t, s)
	stream, topic := r.GroupTopic(3, 3)
	first := r.Join(stream, topic)
	for p := range uint32(3) {
		first.Next(p, 9, false)
	}
	second, third := fleet.Login(t, s).Join(stream, topic), fleet.Login(t, s).Join(stream, topic)
	first.WantAssigned(0)
	third.Leave() // which partition 1 was for
	first.WantAssigned(0, 1)
	second.WantAssigned()
	if _, ok := second.Next(2, 9, false); ok {
		t.Error("a hand-over ended because another member left")
	}
	if got, ok := first.Next(1, 9, false); !ok || len(got) != 3 {
		t.Errorf("the owner polls what it keeps: %v, %v", got, ok)
	}
	first.Must(first.Store(2, 2), nil)
	fleet.Eventually(t, func() bool { got, _ := second.Assigned(); return slices.Equal(got, []uint32{2}) })
}

// Whoever joins and leaves and however often, the split is even, no partition has two owners, and those that stay keep what they may.
func TestManyMembers(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, everyHandOverEnds)
	r := fleet.Login(t, s)
	const partitions = 10
	stream, topic := r.GroupTopic(partitions, 0)
	var members []*fleet.Member
	check := func() {
		t.Helper()
		fleet.Eventually(t, func() bool {
			var all []uint32
			low, high := partitions, 0
			for _, m := range members {
				got, ok := m.Assigned()
				if !ok {
					t.Fatal("not a member any more")
				}
				low, high = min(low, len(got)), max(high, len(got))
				all = append(all, got...)
			}
			slices.Sort(all)
			if len(slices.Compact(slices.Clone(all))) != len(all) {
				t.Fatalf("two owners: %v", all)
			}
			return len(all) == partitions && high-low <= 1
		})
	}
	for range 16 {
		members = append(members, fleet.Login(t, s).Join(stream, topic))
		if n := len(members); n < 4 || n > 14 {
			check()
		}
	}
	for _, i := range []int{0, 7, 13, 3} {
		members[i].Leave()
		members = slices.Delete(members, i, i+1)
		check()
		members = append(members, fleet.Login(t, s).Join(stream, topic))
	}
	check()
	r.Must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 7}, nil)
	r.Must(&wire.DeletePartitions{Stream: stream, Topic: topic, PartitionsCount: 7}, nil)
	check()
}

// Members come and go, with and without a word, while messages flow: none is skipped, and none comes twice but what was not committed.
func TestMessagesFlowWhileMembersChange(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, everyHandOverEnds)
	r := fleet.Login(t, s)
	const each = 60
	partitions, sent := 6, 0
	stream, topic := r.GroupTopic(uint32(partitions), 0)
	committed := map[string]int{}
	var polled []string // by a member that has not committed them
	var members []*fleet.Member
	work := func(m *fleet.Member, commit bool) {
		t.Helper()
		mine, _ := m.Assigned()
		for _, p := range mine {
			got, ok := m.Next(p, 7, false)
			if !ok || len(got) == 0 {
				continue
			}
			for _, text := range got {
				if committed[text] > 0 {
					t.Fatalf("%s came again after it was committed", text)
				}
			}
			if !commit {
				polled = append(polled, got...)
				continue
			}
			var offset uint64
			if _, err := fmt.Sscanf(got[len(got)-1], strconv.Itoa(int(p))+"/%d", &offset); err != nil {
				t.Fatal(err)
			}
			m.Must(m.Store(p, offset), nil)
			for _, text := range got {
				committed[text]++
			}
		}
	}
	for i := range each {
		for p := range partitions {
			first := 0 // of a partition that was added at half time
			if p >= 6 {
				first = each / 2
			}
			r.Send(stream, topic, wire.PartitionID(uint32(p)), fmt.Sprintf("%d/%d", p, i-first))
			sent++
		}
		switch {
		case i == each/2-1:
			r.Must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 3}, nil)
			partitions += 3
		case i%9 == 0 && len(members) < 5:
			members = append(members, fleet.Login(t, s).Join(stream, topic))
		case i%10 == 5 && len(members) > 2:
			work(members[0], false)
			if i%20 == 5 {
				members[0].Leave()
			} else {
				_ = members[0].Conn.Close()
			}
			members = members[1:]
		}
		for _, m := range members {
			work(m, true)
		}
	}
	fleet.Eventually(t, func() bool {
		for _, m := range members {
			work(m, true)
		}
		return len(committed) == sent
	})
	for _, text := range polled {
		if committed[text] != 1 {
			t.Errorf("%s was polled by a member that went, and committed %d times", text, committed[text])
		}
	}
}

// A member that says nothing more is told that its session is over, its partitions go to the others, and it can come back. One
// that says anything stays.
func TestSilentMemberIsRemoved(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, testSilentMemberIsRemoved)
}

func testSilentMemberIsRemoved(t *testing.T, f *fleet.Fleet) {
	s := f.StartStandalone(func(c *server.Config) { c.Heartbeat.Interval = 500 * time.Millisecond })
	r := fleet.Login(t, s)
	stream, topic := r.GroupTopic(2, 1)
	silent, other := fleet.Login(t, s).Join(stream, topic), fleet.Login(t, s).Join(stream, topic)
	fleet.Eventually(t, func() bool { got, _ := other.Assigned(); return len(got) == 2 })
	if a := silent.Read(); a.Eviction != wire.EvictStaleClient {
		t.Fatalf("told %+v", a)
	}
	silent.Login("iggy", "iggy")
	silent.Want(silent.Store(0, 0), wire.ErrConsumerGroupPartitionNotOwned) // too late: another may be further
	silent.Join(stream, topic).WantAssigned(1)
}

// A node that was killed had no time to end its clients' sessions: once it runs again their partitions go to who is there.
func TestGroupAfterCrash(t *testing.T) { fleet.OnEitherClock(t, testGroupAfterCrash) }

func testGroupAfterCrash(t *testing.T, f *fleet.Fleet) {
	s := f.StartStandalone()
	r := fleet.Login(t, s)
	stream, topic := r.GroupTopic(2, 3)
	m := r.Join(stream, topic)
	m.Next(0, 2, true)
	m.Next(1, 2, false)
	f.Kill(1)
	s = f.StartStandalone()
	m = fleet.Login(t, s).Join(stream, topic)
	fleet.Eventually(t, func() bool { got, _ := m.Assigned(); return len(got) == 2 })
	if d := m.Group(stream, topic); len(d.Members) != 1 || d.Name != "g" {
		t.Errorf("group %+v", d)
	}
	for p, want := range []int{1, 3} {
		if got, ok := m.Next(uint32(p), 9, false); !ok || len(got) != want {
			t.Errorf("partition %d goes on with %v, %v", p, got, ok)
		}
	}
}

// Partitions come and go while members poll and before they hear of it: who is there ends up with all of them, and loses and repeats
// nothing of those that stayed.
func TestRapidPartitionChanges(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, everyHandOverEnds)
	r := fleet.Login(t, s)
	const stay, each = 3, 40
	stream, topic := r.GroupTopic(stay, each)
	var members []*fleet.Member
	for range 4 {
		members = append(members, fleet.Login(t, s).Join(stream, topic))
	}
	got := map[string]int{}
	work := func() (all []uint32) {
		t.Helper()
		for _, m := range members {
			mine, _ := m.Assigned()
			for _, p := range mine {
				if p >= stay { // it may have gone
					m.Do(&wire.PollMessages{
						Consumer: wire.GroupConsumer(fleet.GroupG), Stream: stream, Topic: topic, Partition: wire.SomePartition(p), Strategy: wire.FromNext(),
						Count: 1,
					})
					continue
				}
				texts, _ := m.Next(p, 1, true)
				for _, text := range texts {
					if got[text]++; got[text] > 1 {
						t.Fatalf("%s came twice", text)
					}
				}
			}
			all = append(all, mine...)
		}
		slices.Sort(all)
		return all
	}
	for i := range uint32(15) {
		for _, change := range []wire.Request{
			&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 1 + i%7},
			&wire.DeletePartitions{Stream: stream, Topic: topic, PartitionsCount: 1 + i%7},
		} {
			r.Write(r.Frame(change))
			work()
			if a := r.Read(); a.Code() != 0 {
				t.Fatalf("%v: %v", change.Code(), a.Code())
			}
			if change.Code() == wire.CodeCreatePartitions {
				r.Send(stream, topic, wire.PartitionID(stay), "polled by somebody who does not commit it")
			}
		}
	}
	fleet.Eventually(t, func() bool { return slices.Equal(work(), []uint32{0, 1, 2}) && len(got) == stay*each })
}

// Partitions and the whole topic may go under a group.
func TestTopicChangesUnderAGroup(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	stream, topic := r.GroupTopic(4, 3)
	first := fleet.Login(t, s).Join(stream, topic)
	for p := range uint32(4) {
		first.Next(p, 9, false)
	}
	second := fleet.Login(t, s).Join(stream, topic)
	r.Must(&wire.DeletePartitions{Stream: stream, Topic: topic, PartitionsCount: 2}, nil)
	first.Must(first.Store(1, 2), nil)
	fleet.Eventually(t, func() bool {
		a, _ := first.Assigned()
		b, _ := second.Assigned()
		return slices.Equal(append(a, b...), []uint32{0, 1})
	})
	r.Must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 2}, nil)
	first.WantAssigned(0, 2)
	r.Must(&wire.DeleteTopic{Stream: stream, Topic: topic}, nil)
	if _, ok := second.Assigned(); ok {
		t.Error("a member of a group whose topic is gone")
	}
	first.Want(&wire.LeaveConsumerGroup{Stream: stream, Topic: topic, Group: fleet.GroupG}, wire.ErrTopicIdNotFound)
	first.Want(first.Store(0, 0), wire.ErrResourceNotFound)
	var td wire.TopicDetails
	r.Must(&wire.CreateTopic{Stream: stream, Name: "again", PartitionsCount: 1}, &td)
	r.Must(&wire.CreateConsumerGroup{Stream: stream, Topic: wire.ID(td.ID), Name: "g"}, nil)
	if first.Topic = wire.ID(td.ID); first.Topic != topic {
		t.Fatalf("topic %v instead of %v: the test is about ids that come back", first.Topic, topic)
	}
	if _, ok := first.Assigned(); ok {
		t.Error("a membership came back with the id of the topic")
	}
}
