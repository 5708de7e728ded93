package store

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

const keptLogMessage = "keeping the log of a replica from before a recovery; delete it if the lost messages are not needed"

var errSourceShrunk = errors.New(`the chosen copy has less than it had: run "whippet partition recover" again`)

// buildRecovered writes the directory of the replica that a pending recovery has created, and does nothing for any other. The previous
// replica of this node must have stopped.
func (s *Store) buildRecovered(i Incarnation) error {
	mp, _ := s.Catalog().Lookup(i.GroupRef)
	if v := mp.Recovery(); v == nil || !v.Pending || v.Index != i.Epoch {
		return nil
	}
	committed, err := segment.FinishSalvage(s.cfg.FS, s.dirOf(i))
	if err == nil && !committed {
		err = s.salvage(i, mp)
	}
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

func (s *Store) salvage(i Incarnation, mp metadata.Partition) error {
	v, fs, dir := mp.Recovery(), s.cfg.FS, s.dirOf(i)
	source := Incarnation{i.GroupRef, v.LogEpoch}
	log, err := s.readSource(source, v)
	if err != nil {
		return err
	}
	to := segment.Salvage{
		Dir: dir, Partition: mp.ID, Index: log.covered.Index, Term: mp.FirstTerm(), Time: v.Time, Generation: v.Generation, Offset: v.Resume,
		Lost: partition.HoleEntry(),
	}
	if mp.Mirrored && v.Resume > v.Next { // the topic has been promoted, and the skipped offsets must not count as copied
		to.AfterRemains = partition.EndMirrorEntry(v.Time)
	}
	if !i.IsPartition() {
		if to.Lost = coordinator.HoleEntry(); !v.Current {
			to.Last = to.Lost
		}
	}
	self, _ := mp.RaftID(s.node())
	if to.Checkpoint, err = snapshot.AppendCheckpoint(nil, log.covered.Term, membership.Alone(self)); err != nil {
		return err
	}
	to.Checkpoint = append(to.Checkpoint, log.state.Checkpoint...)
	if err := errors.Join(s.removeDir(dir), s.createDir(relativeDir(i))); err != nil { // an earlier attempt may have left files
		return err
	}
	if err := log.Salvage(s.ctx, to); err != nil {
		return errors.Join(err, s.removeDir(dir)) // or the next recovery would take it for the newest copy
	}
	if _, err := segment.FinishSalvage(fs, dir); err != nil {
		return err
	}
	kept := log.describe(v.Generation)
	s.cfg.Logger.Warn("log recovered", "dir", dir, "next_offset", kept.Next, "lost_offsets", kept.Lost, "lost_entries", kept.LostEntries,
		"resume_offset", max(v.Resume, kept.Next))
	switch {
	case v.Source != metadata.FromLog:
	case kept.LostEntries > 0 || log.TailLost || s.listQuarantine(source).HasSegments():
		s.cfg.Logger.Warn(keptLogMessage, "dir", s.dirOf(source))
	default:
		return s.removeDir(s.dirOf(source)) // the new log has all of it
	}
	return nil
}

// readSource returns the log and the state from which a recovery continues.
func (s *Store) readSource(source Incarnation, v *metadata.Recovery) (log logRemains, err error) {
	if v.Source == metadata.FromLog {
		if log, err = s.readRemains(source); err == nil && log.End.Index < v.LogIndex {
			err = errSourceShrunk
		}
		err = cmp.Or(err, log.unverified)
	} else {
		log.covered = record.State{Index: 1, Term: 1, Generation: v.Generation, Offset: v.Next} // no replica can replay its way there
		log.Remains = segment.NoRemains(s.cfg.FS, uint64(source.Group()), log.covered)
	}
	if err != nil || log.state.Checkpoint != nil || !source.IsPartition() {
		return log, err
	}
	at := log.covered
	if log.state.Checkpoint = partition.EmptyCheckpoint(at.Generation, at.Offset); at.Index == 0 || at.Offset == 0 {
		return log, nil
	}
	// Without a manifest, the objects before the log would be deleted.
	found, err := s.findObjects(source.GroupRef)
	for _, run := range found.Runs {
		n := slices.IndexFunc(run.Objects, func(o tier.Object) bool { return o.Next == at.Offset })
		if n >= 0 && run.Generation == at.Generation {
			run.Objects, run.Readable = run.Objects[:n+1], min(run.Readable, at.Offset)
			log.state.Checkpoint = partition.RunCheckpoint(run)
			return log, nil
		}
	}
	if err == nil && v.Source == metadata.FromObjects {
		err = errSourceShrunk
	}
	return log, err
}

// Superseded reports whether a recovery has replaced the incarnation. Its log may have messages that the recovery lost.
func (i Incarnation) Superseded(cat *metadata.Catalog) bool {
	mp, _ := cat.Lookup(i.GroupRef)
	return mp.Recovery() != nil && i.Epoch < mp.Recovery().Index
}

// keepSuperseded reports whether the directory of a stopped replica must stay, until an operator or the deletion of the group removes it.
func (s *Store) keepSuperseded(i Incarnation) bool {
	cat, dir := s.Catalog(), s.dirOf(i)
	if !i.Superseded(cat) {
		return false
	}
	mp, _ := cat.Lookup(i.GroupRef)
	v := mp.Recovery()
	isSource := v.Pending && v.Source == metadata.FromLog && v.Node == s.node() && v.LogEpoch == i.Epoch
	if !isSource && !s.listLog(i).HasSegments() && !s.listQuarantine(i).HasSegments() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keptDirs[i] {
		return true
	}
	if !isSource {
		s.cfg.Logger.Warn(keptLogMessage, "dir", dir)
	}
	s.keptDirs[i] = true
	task.Signal(s.wake) // the group may have been deleted meanwhile
	return true
}

// releaseSuperseded has the kept directories of deleted groups removed. It requires s.mu.
func (s *Store) releaseSuperseded(cat *metadata.Catalog) {
	before := len(s.keptDirs)
	maps.DeleteFunc(s.keptDirs, func(i Incarnation, _ bool) bool { return !i.Superseded(cat) })
	s.swept = s.swept && len(s.keptDirs) == before
}

func unusedOffsets(mp metadata.Partition) *partition.UnusedOffsets {
	if v := mp.Recovery(); v != nil {
		return &partition.UnusedOffsets{Generation: v.Generation, First: v.Next, Next: v.Resume}
	}
	return nil
}
