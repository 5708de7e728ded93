package server

import (
	"cmp"
	"runtime"

	"github.com/whippetmq/whippet/internal/node/broker"
)

// fetchLimits converts the limits that the configuration gives per shard into those of the node.
func fetchLimits(c *Config) broker.FetchLimits {
	s := &c.Sharding
	shards := cmp.Or(s.Shards, runtime.GOMAXPROCS(0))
	return broker.FetchLimits{
		MaxWait: s.DeferredWait, MaxWaiting: shards * int(s.DeferredPending), MaxWaitingSession: int(s.DeferredPendingPerSession),
		MaxReadBytes: int(s.DeferredReadBytes), MaxInFlightBytes: int64(shards) * int64(s.DeferredInFlightBytes),
	}
}
