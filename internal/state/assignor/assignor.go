// Package assignor divides partitions among the members of a consumer group, for Kafka's server-side assignment (KIP-848).
//
// Target assignments are not logged, so a new coordinator must arrive at what the members already hold. Every assignor therefore is
// deterministic, does not depend on the order of the members or of their lists, and returns its own result unchanged when the members
// own it.
package assignor

import (
	"cmp"
	"slices"
)

// The names by which clients select an assignor.
const (
	UniformName = "uniform"
	RangeName   = "range"
)

// Partition is a partition of the topic with the given index.
type Partition struct {
	Topic int
	Index int32
}

// Compare orders partitions by topic and then by index.
func (p Partition) Compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Index, other.Index))
}

// Member is a member of a group. Assignors neither change nor retain its slices, so members may share them.
type Member struct {
	ID         string      // unique in the group
	InstanceID string      // of a static member
	Topics     []int       // its subscription: valid topic indexes, without duplicates
	Owned      []Partition // its current assignment; partitions that do not exist, or are not subscribed, are ignored
}

// Func assigns every partition of every subscribed topic to one of its subscribers. partitions has the partition count of each topic.
// The result has the partitions of each member, in the order of [Partition.Compare].
type Func func(partitions []int32, members []Member) [][]Partition

// Named returns the assignor with the given name.
func Named(name string) (Func, bool) {
	switch name {
	case UniformName:
		return Uniform, true
	case RangeName:
		return Range, true
	}
	return nil, false
}

// memberOrder returns the indexes of the members, by instance id or else member id. A static member thus keeps its position when it
// restarts under a new member id.
func memberOrder(members []Member) []int {
	order := make([]int, len(members))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int {
		a, b := &members[i], &members[j]
		return cmp.Or(cmp.Compare(cmp.Or(a.InstanceID, a.ID), cmp.Or(b.InstanceID, b.ID)), cmp.Compare(a.ID, b.ID))
	})
	return order
}
