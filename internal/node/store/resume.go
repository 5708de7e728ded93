package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Replicas that a storage error has fenced resume once the disk takes a write again. A partition or a coordinator is replaced by a new
// Replica, which takes the path of a start: its state goes back to a checkpoint, and nothing reads it before it is Running. The metadata
// hides its own replay, and is reopened in place.

const (
	// resumeInterval is the pause between two probes of a disk that has failed.
	resumeInterval = 500 * time.Millisecond
	// resumeDelay is the least time between two attempts for one replica, each of which reads the end of its log.
	resumeDelay = 2 * time.Second
	// faultMemory exceeds the time in which a resumed replica holds an election, and so writes again.
	faultMemory = 5 * time.Second
)

// interrupted reports whether a storage error has fenced the running replica. An unreadable record does not count for a coordinator: its
// start succeeds before the replay meets that record, so it would be restarted for ever.
func (r *Replica) interrupted() bool {
	if !r.Running() {
		return false
	}
	err := r.raft.Err()
	_, unreadable := errors.AsType[*record.CorruptionError](err)
	isCoordinator := !r.incarnation.IsPartition() && r.id != group.Metadata
	return replica.IsStorageError(err) && !(unreadable && isCoordinator)
}

// storageFault returns the error that has stopped the replica or its start, if it may end without a change to the replica's files.
func (r *Replica) storageFault() error {
	switch {
	case r.interrupted():
		return r.raft.Err()
	case r.Failed() && isPassingFault(r.err):
		return r.err
	}
	return nil
}

// isPassingFault is false for errors that describe the files: they are unreadable, missing, misplaced or another user's.
func isPassingFault(err error) bool {
	_, unreadable := errors.AsType[*record.CorruptionError](err)
	ofFiles := slices.ContainsFunc([]error{fs.ErrNotExist, fs.ErrExist, fs.ErrPermission, syscall.ENOTDIR, syscall.EISDIR},
		func(kind error) bool { return errors.Is(err, kind) })
	return replica.IsStorageError(err) && !unreadable && !ofFiles
}

// StorageFaults returns how many replicas are waiting for the end of a storage error, and the error of the first.
func (s *Store) StorageFaults() (count int, first error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, r := range s.faulted() {
		if first == nil {
			first = r.storageFault()
		}
		count++
	}
	return count, first
}

// UnreadableLogs returns the errors of the partitions and coordinators that a failed read keeps from starting, by group.
func (s *Store) UnreadableLogs() map[group.ID]error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	found := map[group.ID]error{}
	add := func(r *Replica) {
		err := r.stopError()
		if vfs.IsUnreadable(err) && r.storageFault() == nil {
			found[r.id] = err
		}
	}
	for _, part := range s.parts {
		add(&part.Replica)
	}
	for _, c := range s.coordinators {
		add(&c.Replica)
	}
	return found
}

// stopError returns why the replica's start has failed or it has been fenced, or nil.
func (r *Replica) stopError() error {
	switch {
	case r.Failed():
		return r.err
	case r.Running():
		return r.raft.Err()
	}
	return nil
}

// pastFaults is a result of StorageFaults.
type pastFaults struct {
	count int
	first error
	at    time.Time
}

// RecentStorageFaults is StorageFaults for an operator. If the error persists, a resumed replica runs until its next write, so the
// faults of the last few seconds count too.
func (s *Store) RecentStorageFaults() (count int, first error) {
	count, first = s.StorageFaults()
	past := s.pastFaults.Load()
	if count == 0 && past != nil && time.Since(past.at) < faultMemory {
		return past.count, past.first
	}
	return count, first
}

// faulted returns the replicas that have a storageFault, by group. It requires s.mu.
func (s *Store) faulted() (found []*Replica) {
	add := func(r *Replica) {
		if r.storageFault() != nil {
			found = append(found, r)
		}
	}
	add(&s.meta)
	for _, part := range s.parts {
		add(&part.Replica)
	}
	for _, c := range s.coordinators {
		add(&c.Replica)
	}
	slices.SortFunc(found, func(a, b *Replica) int { return byGroup(a.incarnation, b.incarnation) })
	return found
}

// Failure returns why the node needs a restart, or nil: its metadata is fenced for good, or its disk has failed for Config.FaultLimit.
// The files of a partition or a coordinator are never the cause, since a restart would find them unchanged.
func (s *Store) Failure() error {
	err := s.failure.Load()
	if err != nil {
		return *err
	}
	return nil
}

// Failed is closed once there is a Failure.
func (s *Store) Failed() <-chan struct{} { return s.failed }

// faultWatch measures how long faults last. Its zero value has seen none.
type faultWatch struct {
	diskSince               time.Time // of the first of the consecutive probes that have failed
	metadataSince, metadata time.Time // when the metadata was first and last seen fenced
}

// observe takes the outcome of a probe and the error of the metadata, and returns a reason to restart the node, or nil.
func (w *faultWatch) observe(now time.Time, limit time.Duration, probe, metadata error) error {
	switch {
	case diskWorks(probe):
		w.diskSince = time.Time{}
	case w.diskSince.IsZero():
		w.diskSince = now
	}
	if metadata != nil {
		// If its log can be opened but not written, it runs for a moment after each attempt. That is still the same fault.
		// Time on a full disk does not count: no start would succeed, and only this process knows what a failed flush has left in doubt.
		if now.Sub(w.metadata) > restartDelay || vfs.IsDiskFull(probe) || lacksSpace(metadata) {
			w.metadataSince = now
		}
		w.metadata = now
	}
	switch {
	case metadata != nil && (!replica.IsStorageError(metadata) || now.Sub(w.metadataSince) >= limit):
		return metadata
	case !diskWorks(probe) && now.Sub(w.diskSince) >= limit:
		return fmt.Errorf("the data directory has been unusable for %v: %w", limit, probe)
	}
	return nil
}

// resumeLoop sleeps until a replica is fenced or fails to start, and then runs for as long as a fault lasts.
func (s *Store) resumeLoop() {
	var watch faultWatch
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.cfg.Host.GroupFenced():
		case <-s.startFailed:
		}
		for s.checkFaults(&watch) {
			if !clock.Sleep(s.ctx, resumeInterval) {
				return
			}
		}
	}
}

// checkFaults resumes the interrupted replicas if the disk works. It reports whether any fault was left.
func (s *Store) checkFaults(watch *faultWatch) (faulty bool) {
	count, first := s.StorageFaults()
	if count > 0 {
		s.pastFaults.Store(&pastFaults{count, first, time.Now()})
	}
	faulty = count > 0 || !watch.diskSince.IsZero()
	var probe error
	if faulty {
		probe = s.probeDisk()
	}
	failure := watch.observe(time.Now(), s.cfg.FaultLimit, probe, s.meta.raft.Err())
	if failure != nil && s.failure.CompareAndSwap(nil, &failure) {
		s.cfg.Logger.Error("this node needs a restart", "error", failure)
		close(s.failed)
	}
	// Until then a fenced partition still serves the records that it can read.
	if faulty && diskWorks(probe) {
		s.resumeInterrupted()
	}
	return faulty
}

// lacksSpace is [vfs.IsDiskFull] that includes flushes. A full thin pool fails those of new blocks, while the probe's block can be written.
func lacksSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// diskWorks judges the outcome of a probe. A full disk passes: it is freed by running replicas, and not by a restart.
func diskWorks(probe error) bool { return probe == nil || vfs.IsDiskFull(probe) }

// probeDisk writes and flushes a block.
func (s *Store) probeDisk() error {
	err := s.checkVolume()
	if err != nil {
		return err
	}
	return nodedir.Probe(s.cfg.FS, s.cfg.Dir)
}

// checkVolume fails if the data directory is not the one that the node has started on. Only a start can tell what that has lost:
//
//  1. The device fails, and its volume is unmounted. The empty mount point takes writes.
//  2. The replicas resume without their files, vote, and acknowledge new records.
//  3. The volume is mounted again, and hides those votes and records.
func (s *Store) checkVolume() error {
	_, err := s.cfg.FS.Stat(filepath.Join(s.cfg.Dir, nodedir.MetaName))
	if vfs.IsNotExist(err) {
		return fmt.Errorf("the data directory has been emptied or unmounted: %w", err)
	}
	mount := s.cfg.FS.MountID(s.cfg.Dir)
	if mount != "" && s.mount != "" && mount != s.mount {
		return errors.New("the volume of the data directory has been mounted again")
	}
	return nil
}

func (s *Store) resumeInterrupted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	cat := s.Catalog()
	now := time.Now()
	for _, r := range s.faulted() {
		switch {
		case !r.interrupted() || now.Before(r.retryAt):
		case r == &s.meta:
			r.retryAt = now.Add(resumeDelay)
			r.raft.Reopen()
		case r.incarnation.Assigned(cat, s.node()): // otherwise reconcile is about to delete it
			s.unregister(r, s.closeInterrupted)
			s.addReplica(cat, r.incarnation.GroupRef)
		}
	}
}

// closeInterrupted stops a replica, and keeps its files for its successor.
func (s *Store) closeInterrupted(r *Replica) {
	err := s.runOnWorker(nil, func() error { return s.cfg.Host.StopGroup(s.ctx, r.id, false) })
	if err == nil {
		s.startLog.Log(s.cfg.Logger.Info, "restarting a replica after a storage error", "group", r.id)
	} else if s.ctx.Err() == nil {
		s.cfg.Logger.Warn("replica could not be stopped", "group", r.id, "error", err)
	}
}
