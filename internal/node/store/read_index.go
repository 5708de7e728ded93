package store

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/wire"
)

// Sync waits up to SyncWait until the replica has applied everything that the primary had committed at the time of the call.
// It returns false if there is no primary or the primary did not answer.
func (p *Partition) Sync(ctx context.Context) bool { return p.sync(ctx, &p.readIndex) }

// Sync is [Partition.Sync] for a coordinator.
func (c *Coordinator) Sync(ctx context.Context) bool { return c.sync(ctx, &c.readIndex) }

func (r *Replica) sync(ctx context.Context, batch *readIndexBatch) bool {
	if r.Sole() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, SyncWait)
	defer cancel()
	mayElect := func() bool {
		return cluster.Majority(r.store.cfg.Peers, r.raft.Mover().Members().Voters(), health.Node.Responds)
	}
	if r.Leadership().Leader == 0 && (!mayElect() || r.raft.WaitReady(ctx) != nil) {
		return false // this node has just started, or there is no quorum
	}
	if index, ok := batch.join(ctx, r); ok {
		return r.AwaitApplied(ctx, index)
	}
	// This node may be the primary. Its election is not enough: others may have served entries that it does not yet know to be committed.
	if !r.AwaitLeadership(ctx).Ready {
		return false
	}
	err := r.raft.ReadBarrier(ctx)
	return err == nil || errors.Is(err, replica.ErrDiskFull) // consumers must be able to start, and all acknowledged entries are here
}

// SyncMetadata waits until this node has applied everything that the metadata leader has committed, across changes of the leader.
func (s *Store) SyncMetadata(ctx context.Context) bool {
	for !s.meta.Sole() && !s.trySyncMetadata(ctx) {
		if !clock.Sleep(ctx, 2*RetryInterval) {
			return false
		}
	}
	return true
}

func (s *Store) trySyncMetadata(ctx context.Context) bool {
	if s.meta.raft.WaitReady(ctx) != nil {
		return false
	}
	leader := s.meta.Leadership().Leader
	if leader == s.cfg.Peers.Self() || leader == 0 {
		return s.meta.ReadBarrier(ctx)
	}
	reply, err := s.cfg.Peers.Ask(ctx, leader, ReadIndexRequest(group.Metadata))
	return err == nil && reply.Status == 0 && s.meta.AwaitApplied(ctx, reply.Commit)
}

// AwaitMetadata waits up to ReadWait until this node has applied the metadata up to position.
func (s *Store) AwaitMetadata(ctx context.Context, position uint64) bool {
	if s.cfg.Metadata.Applied() >= position {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, ReadWait)
	defer cancel()
	return s.meta.AwaitApplied(ctx, position)
}

// ReadIndexRequest asks a group's leader for its commit index.
func ReadIndexRequest(id group.ID) *cluster.Request {
	return &cluster.Request{Wait: SyncWait, Operation: wire.OpNonReplicated, Code: cluster.CodeCommitted, Position: id.Created(), Group: id}
}

// readIndexBatch lets concurrent reads share one ReadIndexRequest. A read that arrives while a request is in flight waits for the next
// one, because the pending reply may miss writes that were acknowledged before the read arrived. It does not wait for a request
// to a former leader, which may be dead.
type readIndexBatch struct {
	latest atomic.Uint64 // the index of the last reply

	mu       sync.Mutex
	inFlight bool
	leader   uint64        // as of the newest request
	sent     uint64        // counts requests; only the reply to the newest one starts the next
	waiting  []chan uint64 // each receives the index, or 0 after a failure
}

// join returns the commit index from a request that is sent after the call begins.
func (b *readIndexBatch) join(ctx context.Context, r *Replica) (uint64, bool) {
	result, leader := make(chan uint64, 1), r.Leadership().Leader
	b.mu.Lock()
	b.waiting = append(b.waiting, result)
	idle, newest := !b.inFlight || b.leader != leader, b.sent
	b.mu.Unlock()
	if idle {
		b.sendRequest(r, newest)
	}
	select {
	case index := <-result:
		return index, index != 0
	case <-ctx.Done():
		return 0, false
	}
}

// sendRequest sends the request that follows the one with the given number, unless that has been done.
func (b *readIndexBatch) sendRequest(r *Replica, after uint64) {
	leader := r.Leadership().Leader
	b.mu.Lock()
	if b.sent != after {
		b.mu.Unlock()
		return
	}
	batch := b.waiting
	b.waiting, b.inFlight, b.leader, b.sent = nil, len(batch) > 0, leader, after+1
	b.mu.Unlock()
	if len(batch) == 0 {
		return
	}
	complete := func(reply *cluster.Reply, err error) {
		var index uint64
		if err == nil && reply.Status == 0 {
			index = reply.Commit
			b.latest.Store(index)
		}
		for _, result := range batch {
			result <- index
		}
		b.sendRequest(r, after+1)
	}
	if peers := r.store.cfg.Peers; leader != 0 && leader != peers.Self() && peers.Node(leader).Connected() {
		peers.Call(leader, ReadIndexRequest(r.id), complete)
	} else {
		complete(nil, replica.ErrNotLeader) // a node's own commit index does not prove that it still leads
	}
}

// ConfirmCatalog is SyncMetadata for work that frees disk space. A metadata leader with a full disk cannot prove anything before it
// deletes, and has every change that was acknowledged.
func (s *Store) ConfirmCatalog(ctx context.Context) bool {
	return s.meta.DiskFull() && s.meta.Leadership().Ready || s.SyncMetadata(ctx)
}
