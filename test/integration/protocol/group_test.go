package server

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// everyHandOverEnds has a test fail where a partition would wait for the timeout.
func everyHandOverEnds(c *Config) { c.Groups.RebalancingTimeout = time.Hour }

// What clients read of groups.
func TestGroupCommands(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, testGroupCommands)
}

func testGroupCommands(t *testing.T, f *fleet) {
	s := f.startStandalone()
	r := login(t, s)
	stream, topic := r.topic(3)
	list := func(want int) (gs wire.Groups) {
		t.Helper()
		if r.must(&wire.GetConsumerGroups{Stream: stream, Topic: topic}, &gs); len(gs.Groups) != want {
			t.Fatalf("groups %+v, want %d", gs, want)
		}
		return gs
	}
	list(0)
	var d wire.GroupDetails
	r.must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, &d)
	if g := list(1).Groups[0]; g != d.Group || g.PartitionsCount != 3 || g.MembersCount != 0 {
		t.Errorf("created %+v, listed %+v", d, g)
	}
	// also while nobody is a member: it may have been one
	r.want((&member{r, stream, topic}).store(0, 0), wire.ErrConsumerGroupPartitionNotOwned)
	r.want(&wire.GetConsumerGroups{Stream: wire.ID(99), Topic: topic}, wire.ErrStreamIdNotFound)
	r.want(&wire.GetConsumerGroup{Stream: stream, Topic: wire.ID(99), Group: groupG}, wire.ErrTopicIdNotFound)
	for _, req := range []wire.Request{
		&wire.GetConsumerGroup{Stream: stream, Topic: topic, Group: wire.Name("none")},
		&wire.SyncConsumerGroup{Stream: stream, Topic: topic, Group: groupG},
		&wire.SyncConsumerGroup{Stream: wire.ID(99), Topic: topic, Group: groupG},
	} {
		if a := r.must(req, nil); len(a.body) != 0 {
			t.Errorf("%+v: %x", req, a.body)
		}
	}
	m := r.join(stream, topic)
	m.wantAssigned(0, 1, 2)
	other := login(t, s).join(stream, topic)
	if d = r.group(stream, topic); len(d.Members) != 2 || len(d.Members[0].Partitions) != 2 || len(d.Members[1].Partitions) != 1 {
		t.Errorf("with two members: %+v", d)
	}
	var me wire.ClientDetails
	if r.must(&wire.GetMe{}, &me); len(me.Groups) != 1 || me.Groups[0].GroupID != d.ID {
		t.Errorf("me %+v", me)
	}
	r.send(stream, topic, wire.PartitionID(0), "a", "b")
	r.must(m.store(0, 1), nil)
	r.must(&wire.DeleteConsumerGroup{Stream: stream, Topic: topic, Group: groupG}, nil)
	list(0)
	if _, ok := other.assigned(); ok {
		t.Error("a member of a group that is gone")
	}
	if _, ok := m.next(0, 1, false); ok {
		t.Error("a poll for a group that is gone")
	}
	r.must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, nil)
	if got, _ := r.join(stream, topic).next(0, 9, false); len(got) != 2 {
		t.Errorf("a new group of the same name begins with %v", got)
	}
}

// How far everybody is in each partition: groups from the first message on, single consumers where they have a place.
func TestLags(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	r := login(t, s)
	stream, topic := r.groupTopic(2, 3)
	r.must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 1}, nil)
	m := r.join(stream, topic)
	r.must(m.store(1, 0), nil)
	billing := wire.SingleConsumer(wire.Name("billing"))
	r.must(&wire.StoreConsumerOffset{Consumer: billing, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 2,
		Ack: wire.AckQuorum}, nil)
	key, _ := billing.OffsetKey()
	var got wire.Lags
	r.must(&wire.GetLags{Stream: stream, Topic: topic}, &got)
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
	if r.must(&wire.GetLags{Stream: stream, Topic: topic, First: 2}, &got); len(got.Lags) != 1 {
		t.Errorf("from partition 2 on: %+v", got)
	}
	r.must(&wire.GetLags{Stream: stream, Topic: topic, First: 1, OnlyFirst: true}, &got)
	if n := len(got.Lags); n == 0 || got.Lags[0].PartitionID != 1 || got.Lags[n-1].PartitionID != 1 {
		t.Errorf("only partition 1: %+v", got.Lags)
	}
	if r.must(&wire.GetLags{Stream: stream, Topic: topic, First: 99}, &got); len(got.Lags) != 0 {
		t.Errorf("from partition 99 on: %+v", got)
	}
}

func TestLagsHideNamesAndGroupsFromAUserWhoMayOnlyPoll(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	root := login(t, s)
	stream, topic := root.groupTopic(1, 3)
	root.must(&wire.StoreConsumerOffset{Consumer: wire.SingleConsumer(wire.Name("billing")), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Offset: 2, Ack: wire.AckQuorum}, nil)
	root.must(&wire.CreateUser{Username: "poller", Password: "secret", Status: wire.UserActive,
		Permissions: &wire.Permissions{Global: wire.GlobalPermissions{PollMessages: true}}}, nil)
	var got wire.Lags
	poller := dial(t, s)
	poller.login("poller", "secret")
	poller.must(&wire.GetLags{Stream: stream, Topic: topic, OnlyFirst: true}, &got)
	if len(got.Lags) != 1 || got.Lags[0].Name != "" || got.Lags[0].Offset != 2 {
		t.Errorf("got %+v", got)
	}
}

// A partition that was polled goes over when its owner commits, leaves, or has had its time; one that was not goes at once.
func TestHandOver(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second
	tests := map[string]func(t *testing.T, first *member){
		"owner commits":          func(_ *testing.T, first *member) { first.must(first.store(1, 2), nil) },
		"owner leaves":           func(_ *testing.T, first *member) { first.leave() },
		"owner loses connection": func(_ *testing.T, first *member) { _ = first.nc.Close() },
		"owner has had its time": func(*testing.T, *member) {},
		"owner commits in pieces": func(_ *testing.T, first *member) {
			first.must(first.store(1, 0), nil)
			first.must(first.store(1, 2), nil)
		},
	}
	for name, end := range tests {
		t.Run(name, func(t *testing.T) {
			onClock, change := onEitherClock, everyHandOverEnds
			if name == "owner has had its time" {
				onClock, change = inVirtualTime, func(c *Config) { c.Groups.RebalancingTimeout = timeout }
			}
			onClock(t, func(t *testing.T, f *fleet) {
				s := f.startStandalone(change)
				r := login(t, s)
				stream, topic := r.groupTopic(2, 3)
				first := login(t, s).join(stream, topic)
				if got, ok := first.next(1, 9, false); len(got) != 3 || !ok {
					t.Fatalf("polled %v, %v", got, ok)
				}
				began := time.Now()
				second := login(t, s).join(stream, topic)
				second.wantAssigned()
				first.wantAssigned(0)
				if _, ok := first.next(1, 9, false); ok {
					t.Fatal("the owner polls what is on its way to another")
				}
				if _, ok := second.next(1, 9, false); ok {
					t.Fatal("a partition that its owner is not done with was given away")
				}
				second.want(second.store(1, 0), wire.ErrConsumerGroupPartitionNotOwned)
				end(t, first)
				eventually(t, func() bool { got, _ := second.assigned(); return slices.Contains(got, 1) })
				got, ok := second.next(1, 9, false)
				switch committed := name == "owner commits" || name == "owner commits in pieces"; {
				case !ok, committed && len(got) != 0, !committed && len(got) != 3:
					t.Errorf("polled %v, %v", got, ok)
				case name == "owner has had its time" && time.Since(began) < timeout:
					t.Errorf("handed over after %v", time.Since(began))
				}
				if name == "owner has had its time" {
					first.want(first.store(1, 2), wire.ErrConsumerGroupPartitionNotOwned)
				}
			})
		})
	}
	t.Run("never polled", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T, f *fleet) { // a join waits only briefly for the transfer
			s := f.startStandalone(everyHandOverEnds)
			r := login(t, s)
			stream, topic := r.groupTopic(2, 3)
			first := login(t, s).join(stream, topic)
			login(t, s).join(stream, topic).wantAssigned(1)
			first.wantAssigned(0)
		})
	})
}

// A member that comes back after half of the messages gets exactly the other half.
func TestMemberComesBack(t *testing.T) {
	t.Parallel()
	s := start(t, everyHandOverEnds)
	stream, topic := login(t, s).groupTopic(2, 10)
	var got []string
	for range 2 {
		m := login(t, s).join(stream, topic)
		eventually(t, func() bool { mine, _ := m.assigned(); return len(mine) == 2 }) // the session before has ended
		for p := range uint32(2) {
			texts, _ := m.next(p, 5, true)
			got = append(got, texts...)
		}
		_ = m.nc.Close()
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
	s := start(t, everyHandOverEnds)
	r := login(t, s)
	stream, topic := r.groupTopic(3, 3)
	first := r.join(stream, topic)
	for p := range uint32(3) {
		first.next(p, 9, false)
	}
	second, third := login(t, s).join(stream, topic), login(t, s).join(stream, topic)
	first.wantAssigned(0)
	third.leave() // which partition 1 was for
	first.wantAssigned(0, 1)
	second.wantAssigned()
	if _, ok := second.next(2, 9, false); ok {
		t.Error("a hand-over ended because another member left")
	}
	if got, ok := first.next(1, 9, false); !ok || len(got) != 3 {
		t.Errorf("the owner polls what it keeps: %v, %v", got, ok)
	}
	first.must(first.store(2, 2), nil)
	eventually(t, func() bool { got, _ := second.assigned(); return slices.Equal(got, []uint32{2}) })
}

// Whoever joins and leaves and however often, the split is even, no partition has two owners, and those that stay keep what they may.
func TestManyMembers(t *testing.T) {
	t.Parallel()
	s := start(t, everyHandOverEnds)
	r := login(t, s)
	const partitions = 10
	stream, topic := r.groupTopic(partitions, 0)
	var members []*member
	check := func() {
		t.Helper()
		eventually(t, func() bool {
			var all []uint32
			low, high := partitions, 0
			for _, m := range members {
				got, ok := m.assigned()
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
		members = append(members, login(t, s).join(stream, topic))
		if n := len(members); n < 4 || n > 14 {
			check()
		}
	}
	for _, i := range []int{0, 7, 13, 3} {
		members[i].leave()
		members = slices.Delete(members, i, i+1)
		check()
		members = append(members, login(t, s).join(stream, topic))
	}
	check()
	r.must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 7}, nil)
	r.must(&wire.DeletePartitions{Stream: stream, Topic: topic, PartitionsCount: 7}, nil)
	check()
}

// Members come and go, with and without a word, while messages flow: none is skipped, and none comes twice but what was not committed.
func TestMessagesFlowWhileMembersChange(t *testing.T) {
	t.Parallel()
	s := start(t, everyHandOverEnds)
	r := login(t, s)
	const each = 60
	partitions, sent := 6, 0
	stream, topic := r.groupTopic(uint32(partitions), 0)
	committed := map[string]int{}
	var polled []string // by a member that has not committed them
	var members []*member
	work := func(m *member, commit bool) {
		t.Helper()
		mine, _ := m.assigned()
		for _, p := range mine {
			got, ok := m.next(p, 7, false)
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
			m.must(m.store(p, offset), nil)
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
			r.send(stream, topic, wire.PartitionID(uint32(p)), fmt.Sprintf("%d/%d", p, i-first))
			sent++
		}
		switch {
		case i == each/2-1:
			r.must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 3}, nil)
			partitions += 3
		case i%9 == 0 && len(members) < 5:
			members = append(members, login(t, s).join(stream, topic))
		case i%10 == 5 && len(members) > 2:
			work(members[0], false)
			if i%20 == 5 {
				members[0].leave()
			} else {
				_ = members[0].nc.Close()
			}
			members = members[1:]
		}
		for _, m := range members {
			work(m, true)
		}
	}
	eventually(t, func() bool {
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
	inVirtualTime(t, testSilentMemberIsRemoved)
}

func testSilentMemberIsRemoved(t *testing.T, f *fleet) {
	s := f.startStandalone(func(c *Config) { c.Heartbeat.Interval = 500 * time.Millisecond })
	r := login(t, s)
	stream, topic := r.groupTopic(2, 1)
	silent, other := login(t, s).join(stream, topic), login(t, s).join(stream, topic)
	eventually(t, func() bool { got, _ := other.assigned(); return len(got) == 2 })
	if a := silent.read(); a.eviction != wire.EvictStaleClient {
		t.Fatalf("told %+v", a)
	}
	silent.login("iggy", "iggy")
	silent.want(silent.store(0, 0), wire.ErrConsumerGroupPartitionNotOwned) // too late: another may be further
	silent.join(stream, topic).wantAssigned(1)
}

// A node that was killed had no time to end its clients' sessions: once it runs again their partitions go to who is there.
func TestGroupAfterCrash(t *testing.T) { onEitherClock(t, testGroupAfterCrash) }

func testGroupAfterCrash(t *testing.T, f *fleet) {
	s := f.startStandalone()
	r := login(t, s)
	stream, topic := r.groupTopic(2, 3)
	m := r.join(stream, topic)
	m.next(0, 2, true)
	m.next(1, 2, false)
	f.kill(1)
	s = f.startStandalone()
	m = login(t, s).join(stream, topic)
	eventually(t, func() bool { got, _ := m.assigned(); return len(got) == 2 })
	if d := m.group(stream, topic); len(d.Members) != 1 || d.Name != "g" {
		t.Errorf("group %+v", d)
	}
	for p, want := range []int{1, 3} {
		if got, ok := m.next(uint32(p), 9, false); !ok || len(got) != want {
			t.Errorf("partition %d goes on with %v, %v", p, got, ok)
		}
	}
}

// Partitions come and go while members poll and before they hear of it: who is there ends up with all of them, and loses and repeats
// nothing of those that stayed.
func TestRapidPartitionChanges(t *testing.T) {
	t.Parallel()
	s := start(t, everyHandOverEnds)
	r := login(t, s)
	const stay, each = 3, 40
	stream, topic := r.groupTopic(stay, each)
	var members []*member
	for range 4 {
		members = append(members, login(t, s).join(stream, topic))
	}
	got := map[string]int{}
	work := func() (all []uint32) {
		t.Helper()
		for _, m := range members {
			mine, _ := m.assigned()
			for _, p := range mine {
				if p >= stay { // it may have gone
					m.do(&wire.PollMessages{
						Consumer: wire.GroupConsumer(groupG), Stream: stream, Topic: topic, Partition: wire.SomePartition(p), Strategy: wire.FromNext(),
						Count: 1,
					})
					continue
				}
				texts, _ := m.next(p, 1, true)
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
			r.write(r.frame(change))
			work()
			if a := r.read(); a.code() != 0 {
				t.Fatalf("%v: %v", change.Code(), a.code())
			}
			if change.Code() == wire.CodeCreatePartitions {
				r.send(stream, topic, wire.PartitionID(stay), "polled by somebody who does not commit it")
			}
		}
	}
	eventually(t, func() bool { return slices.Equal(work(), []uint32{0, 1, 2}) && len(got) == stay*each })
}

// Partitions and the whole topic may go under a group.
func TestTopicChangesUnderAGroup(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	r := login(t, s)
	stream, topic := r.groupTopic(4, 3)
	first := login(t, s).join(stream, topic)
	for p := range uint32(4) {
		first.next(p, 9, false)
	}
	second := login(t, s).join(stream, topic)
	r.must(&wire.DeletePartitions{Stream: stream, Topic: topic, PartitionsCount: 2}, nil)
	first.must(first.store(1, 2), nil)
	eventually(t, func() bool {
		a, _ := first.assigned()
		b, _ := second.assigned()
		return slices.Equal(append(a, b...), []uint32{0, 1})
	})
	r.must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 2}, nil)
	first.wantAssigned(0, 2)
	r.must(&wire.DeleteTopic{Stream: stream, Topic: topic}, nil)
	if _, ok := second.assigned(); ok {
		t.Error("a member of a group whose topic is gone")
	}
	first.want(&wire.LeaveConsumerGroup{Stream: stream, Topic: topic, Group: groupG}, wire.ErrTopicIdNotFound)
	first.want(first.store(0, 0), wire.ErrResourceNotFound)
	var td wire.TopicDetails
	r.must(&wire.CreateTopic{Stream: stream, Name: "again", PartitionsCount: 1}, &td)
	r.must(&wire.CreateConsumerGroup{Stream: stream, Topic: wire.ID(td.ID), Name: "g"}, nil)
	if first.topic = wire.ID(td.ID); first.topic != topic {
		t.Fatalf("topic %v instead of %v: the test is about ids that come back", first.topic, topic)
	}
	if _, ok := first.assigned(); ok {
		t.Error("a membership came back with the id of the topic")
	}
}
