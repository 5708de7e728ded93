package coordinator

import (
	"slices"
	"testing"
)

func TestCommittedInTopicFollowsTheState(t *testing.T) {
	t.Parallel()
	m := newMachine()
	in := func(topic, partition uint32, value int64) Offset {
		return Offset{Key: Key{Partition: Partition{1, topic, partition}}, Offset: value}
	}
	want := func(values ...int64) {
		t.Helper()
		var got []int64
		for _, o := range m.CommittedInTopic(1, 2) {
			got = append(got, o.Offset.Offset)
		}
		if slices.Sort(got); !slices.Equal(got, values) {
			t.Errorf("offsets %v, want %v", got, values)
		}
	}
	want()
	m.state.apply(&logRecord{kind: recordCommit, group: "a", offsets: []Offset{in(2, 0, 10), in(2, 1, 11), in(3, 0, 99)}})
	want(10, 11)
	m.state.apply(&logRecord{kind: recordCommit, group: "a", offsets: []Offset{in(2, 0, 12)}})
	if m.state.byTopic == nil {
		t.Error("moving an offset discarded the index")
	}
	want(11, 12)
	m.state.apply(&logRecord{kind: recordCommit, group: "b", offsets: []Offset{in(2, 0, 13)}})
	want(11, 12, 13)
	m.state.apply(&logRecord{kind: recordDeleteOffsets, group: "a", keys: []Key{in(2, 1, 0).Key}})
	want(12, 13)
	m.state.apply(&logRecord{kind: recordDeleteGroup, group: "b"})
	want(12)
	m.state.apply(&logRecord{kind: recordExpire, group: "a", time: 1})
	want()
}

// A backup asks for the groups of every topic, so each answer must not cost as much as all groups.
func TestAssignedInTopicFollowsGenerations(t *testing.T) {
	m := newMachine()
	assign := func(group string, assignments ...string) {
		generation := Generation{ProtocolType: consumerProtocol, Assigned: true}
		for _, a := range assignments {
			generation.Members = append(generation.Members, Member{Assignment: []byte(a)})
		}
		m.state.apply(&logRecord{kind: recordGeneration, group: group, generation: generation})
	}
	want := func(topic string, ids ...string) {
		t.Helper()
		var got []string
		for _, g := range m.AssignedInTopic(topic) {
			got = append(got, g.ID)
		}
		if slices.Sort(got); !slices.Equal(got, ids) {
			t.Errorf("groups of %s: %v, want %v", topic, got, ids)
		}
	}
	assign("g", twoTopics, twoTopics)
	want("t", "g")
	want("other")
	m.state.apply(&logRecord{kind: recordCommit, group: "g", offsets: []Offset{offset(0, 1)}})
	if m.state.byAssignedTopic == nil {
		t.Error("a commit discarded the index")
	}
	assign("h", twoTopics)
	want("a", "g", "h")
	assign("g")
	want("t", "h")
	m.state.apply(&logRecord{kind: recordDeleteGroup, group: "h"})
	want("t")
}
