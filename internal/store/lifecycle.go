package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/group"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/segment"
	"github.com/whippetmq/whippet/wire"
)

// restartDelay is the pause before a failed start is retried.
const restartDelay = 5 * time.Second

func (s *Store) reconcileLoop() {
	var retry <-chan time.Time
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.wake:
		case <-retry:
		}
		if retry = nil; s.reconcile() {
			retry = time.After(restartDelay)
		}
	}
}

// reconcile executes the result of Diff. It returns true if a failed start is waiting for its retry.
func (s *Store) reconcile() (retry bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cat := s.Catalog() // read under the mutex, so that it contains everything that Partition has added
	if !cat.Bootstrapped() {
		return false
	}
	restart := map[group.ID]bool{}
	have := Inventory{Reconciled: s.reconciled, Running: func(id group.ID) bool {
		return s.parts[id] != nil && !restart[id] || s.coordinators[id] != nil
	}}
	for part := range s.starting {
		have.Unsettled = append(have.Unsettled, part.Key)
		switch {
		case part.Running():
			delete(s.starting, part)
		case !part.Failed():
		case time.Now().Before(part.retryAt):
			retry = true
		default:
			restart[part.id] = true
			delete(s.starting, part)
		}
	}
	actions := Diff(cat, have)
	for _, k := range actions.Stop {
		part := s.parts[k.GroupID()]
		part.deleted.Store(true)
		delete(s.parts, part.id)
		delete(s.starting, part)
		s.spawn(func() { s.stopPartition(part) })
	}
	for _, k := range actions.Start {
		t, mp, _ := k.find(cat)
		s.addPartition(t, mp)
	}
	for _, mp := range actions.Coordinators {
		s.addCoordinator(mp)
	}
	for _, k := range actions.Changed {
		s.retention.schedule(s.parts[k.GroupID()])
	}
	s.reconciled = cat
	if !s.swept {
		s.swept = true
		s.spawn(func() { s.deleteLeftovers(cat) })
	}
	return retry
}

// addPartition registers a partition and queues its start. It requires s.mu.
func (s *Store) addPartition(t *metadata.Topic, mp metadata.Partition) *Partition {
	part := &Partition{Replica: Replica{store: s, id: mp.Group(), started: make(chan struct{})}, Key: KeyOf(t, mp)}
	if len(mp.Members) == 1 {
		part.soleVoter = cluster.NodeID(mp.Members[0])
	}
	part.urgent, part.start = make(chan struct{}), func() { s.startPartition(part, t.Config, mp) }
	s.parts[part.id], s.starting[part] = part, struct{}{}
	s.enqueueStart(&s.background, part)
	return part
}

func (s *Store) startPartition(part *Partition, cfg wire.TopicOptions, mp metadata.Partition) {
	part.machine = partition.New(partition.Config{
		Stream: part.Stream, Topic: part.Topic, Partition: part.ID, Clock: s.cfg.Clock, FirstOffset: mp.First,
		Clients: s.cfg.Clients, OffsetKeys: s.cfg.OffsetKeys, Position: s.cfg.Metadata.Applied, Keys: s.cfg.Keys, Unpacker: s.unpacker,
		HasSession: func(client wire.U128) bool {
			_, ok := s.cfg.Metadata.Session(client)
			return ok
		},
		Unreadable: func(key segment.KeyID) {
			s.keyLog.Log(s.cfg.Logger.Error, "cannot decrypt messages: their key is not in encryption.key", part.labels("key", key.String())...)
		},
		Crowded: func() {
			s.crowdedLog.Log(s.cfg.Logger.Warn, "partition is rejecting new clients: partition.dedup_clients_max reached", part.labels()...)
		},
		Retain: func() { s.retention.schedule(part) }, Arrived: part.notifyWatcher,
	})
	part.err = s.runOnWorker(part.urgent, func() (err error) {
		dir := s.dirOf(part.Key)
		if err := s.createDir(dir); err != nil {
			return err
		}
		part.raft, err = s.cfg.Host.StartGroup(s.ctx, replica.GroupConfig{
			ID: part.id, Dir: dir, Voters: cluster.NodeIDs(mp.Members), SegmentBytes: int64(cfg.SegmentSize), FirstOffset: mp.First,
			Persisted: cfg.Durability == wire.DurabilityPersisted, PersistControl: cfg.ConsumerOffsetDurability == wire.DurabilityPersisted,
			Preferred: s.initialLeader(mp) == s.cfg.Peers.Self(), Machine: part.machine, Labels: part.labels(),
		})
		return err
	})
	if part.err == nil && len(mp.Members) == 1 { // a larger group may have no leader for a long time
		ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
		part.err = part.raft.WaitReady(ctx)
		cancel()
		if _, broken := errors.AsType[*partition.InvariantError](part.err); broken {
			part.err = nil // the group has logged why it is fenced; its messages can be read, and a retry would fail again
		}
	}
	if part.err != nil && s.ctx.Err() == nil {
		s.abortStart(part)
		defer signal(s.wake) // after the failure has become visible
	}
	close(part.started)
	s.retention.schedule(part) // checks that were scheduled during the start have been ignored
}

// abortStart logs a failed start and stops the group, so that the retry begins from scratch.
func (s *Store) abortStart(part *Partition) {
	s.startLog.Log(s.cfg.Logger.Error, "partition could not be started", part.labels("error", part.err)...)
	if part.raft != nil {
		if err := s.runOnWorker(nil, func() error { return s.cfg.Host.StopGroup(s.ctx, part.id, false) }); err != nil {
			s.cfg.Logger.Warn("partition could not be stopped", part.labels("error", err)...)
		}
	}
	part.retryAt = time.Now().Add(restartDelay)
}

// initialLeader returns the first live member from the preferred one on, so that a new partition need not wait for an election timeout.
func (s *Store) initialLeader(mp metadata.Partition) uint64 {
	at := max(0, slices.Index(mp.Members, mp.Preferred))
	for i := range mp.Members {
		if id := cluster.NodeID(mp.Members[(at+i)%len(mp.Members)]); id == s.cfg.Peers.Self() || s.cfg.Peers.Alive(id) {
			return id
		}
	}
	return cluster.NodeID(mp.Preferred)
}

// stopPartition stops a deleted partition and removes its files. What it cannot remove is deleted when the node next starts.
func (s *Store) stopPartition(part *Partition) {
	// Wait before taking a worker: the start may need one.
	select {
	case <-part.started:
	case <-s.ctx.Done():
		return
	}
	err := s.runOnWorker(nil, func() error {
		if part.err == nil {
			if err := s.cfg.Host.StopGroup(s.ctx, part.id, true); err != nil {
				return err
			}
		}
		return s.deleteReplica(part.Key)
	})
	if err != nil && s.ctx.Err() == nil {
		s.cfg.Logger.Warn("files of a deleted partition could not be removed", part.labels("error", err)...)
	}
}
