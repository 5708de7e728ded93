// Package handler has the permissions, limits and helpers that several subjects of package admin share. It has no state.
package handler

import (
	"context"
	"encoding/base64"
	"errors"
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The usual values of [broker.Command.Authorize].
var (
	ReadServers   = broker.OnCluster(metadata.ActionReadServers)
	ManageServers = broker.OnCluster(metadata.ActionManageServers)
)

// ConditionWait bounds the wait for the conditions of the other nodes, each of which asks the primaries in its turn, and waits for what
// its replicas lack.
const ConditionWait = 2*store.SyncWait + 500*time.Millisecond

// DetailedPartitions limits a metric's series per partition. The totals per topic have no limit.
const DetailedPartitions = 100

// Coarse gives a refusal a code that all clients know.
func Coarse(err error) error {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return &wire.Refusal{Code: command.Coarse(refusal.Code), Reason: refusal.Reason}
	}
	return err
}

// Report serves a call in which a node describes itself.
func Report[T any](describe func() T) func(context.Context, route.None) (T, error) {
	return func(context.Context, route.None) (T, error) { return describe(), nil }
}

// statsAge is how old the statistics of partitions on other nodes may be in monitoring views.
const statsAge = time.Second

// RefreshStats is Router.AwaitStats for a view that must work during failures, and reports unknown statistics as such.
func RefreshStats(ctx context.Context, r *route.Router, topics iter.Seq[*metadata.Topic]) {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	r.RefreshStats(ctx, topics, statsAge)
}

// OwnReplica returns this node's replica ID.
func OwnReplica(peers cluster.Peers) uint8 { return uint8(peers.Self() - 1) }

// LeadsMetadata reports whether this node is the metadata leader.
func LeadsMetadata(s *store.Store, peers cluster.Peers) bool {
	return s.Metadata().Leadership().Leader == peers.Self()
}

// KafkaUUID formats an ID as Kafka's tools do.
func KafkaUUID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }
