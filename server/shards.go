package server

import "strings"

// memoryPerShard leaves each shard's part of the inbox, the queues and the cache room for several batches.
const memoryPerShard = 256 << 20

// shardCount returns the number of shards for partitions. A container without a CPU limit sees all CPUs of its machine.
func shardCount(c *Config, cpus int, memory int64) int {
	switch {
	case c.Sharding.Shards != 0:
		return c.Sharding.Shards
	case strings.TrimSpace(c.Sharding.CPUAllocation) == "all":
		return cpus
	}
	return int(min(int64(cpus), max(2, memory/memoryPerShard)))
}
