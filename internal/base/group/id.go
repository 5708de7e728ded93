// Package group has the names of replicated groups: every partition is one, and the metadata.
package group

import "fmt"

// ID names a group on links and on disk. It is never used again: a partition's is the metadata index of the entry that
// created it << 20 | partition.
type ID uint64

// Metadata is the group that all nodes are members of.
const Metadata ID = 1 << 63

const partitionBits = 20

// Partition is the id of a partition's group.
func Partition(createdIndex uint64, partition uint32) ID {
	return ID(createdIndex<<partitionBits | uint64(partition)&(1<<partitionBits-1))
}

// Created is the metadata index of the entry that made the partition of the group; 0 for the metadata itself.
func (id ID) Created() uint64 { return uint64(id&^Metadata) >> partitionBits }

// Partition is the id of the partition within its topic.
func (id ID) Partition() uint32 { return uint32(id & (1<<partitionBits - 1)) }

func (id ID) String() string {
	if id == Metadata {
		return "metadata"
	}
	return fmt.Sprintf("%d/%d", id.Created(), uint64(id)&(1<<partitionBits-1))
}

// Shard is the shard of the group on a node that has a number of shards for partitions. The metadata has one of its own, 0, so that
// a slow partition never delays a session. All nodes compute the same.
func (id ID) Shard(shards int) int {
	if id == Metadata || shards <= 0 {
		return 0
	}
	return 1 + int(mix(uint64(id))%uint64(shards))
}

// Rank orders nodes, differently for each group: the higher one is the first to ask for the leadership when the leader is gone.
func (id ID) Rank(node uint64) uint64 {
	return mix(uint64(id) ^ node*0x9e3779b97f4a7c15)
}

// mix is the finaliser of splitmix64.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}
