package simulation

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// recoverPartition is an operator who does not wait for the nodes of an offline partition. They return afterwards, with their logs.
func recoverPartition(s *step) bool {
	p := s.topic.partition(s.partition)
	replicas := slices.Clone(s.view.Load().placements[p].Replicas)
	s.rng.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
	down := replicas[:(len(replicas)+1)/2]
	if len(replicas) < 2 || 2*len(down) >= len(s.members()) { // the metadata must be able to keep its quorum
		return false
	}
	for _, name := range down {
		if n := s.member(name); n != nil {
			defer n.kill()()
		}
	}
	if !s.sleepUntil(s.troubleOver, 2*time.Second) {
		return false
	}
	recovered := s.recoverFromLog(p)
	s.last()
	return recovered
}

// recoverFromLog recovers a partition if a node has some of its messages.
func (w *world) recoverFromLog(p model.Partition) (recovered bool) {
	o := client.RecoverOptions{Force: true, DryRun: true}
	var plan *wire.PartitionRecovery
	run := func(ctx context.Context, c *client.Client) (err error) {
		plan, err = c.RecoverPartition(ctx, w.topic(p.Topic).stream, p.Topic, p.ID, o)
		return err
	}
	hasMessages := func(c wire.PartitionCopy) bool { return c.Source == plan.Source && c.Kept() > 0 }
	if w.operate(fmt.Sprint("plan to recover ", p), run) != nil || w.member(plan.Source) == nil ||
		!slices.ContainsFunc(plan.Copies, hasMessages) {
		return false
	}
	source := w.member(plan.Source)
	held := source.intactOffsets(p)
	command := w.history.Recover(p, held)
	w.history.LimitFactor(p.Topic, 1)
	source.inflict(func() {})
	o.From, o.DryRun = plan.Source, false
	err := w.operate(fmt.Sprintf("recover %v from %s, which has %d messages", p, plan.Source, len(held)), run)
	if err == nil {
		command.Done()
	} else if errors.Is(err, client.ErrRefused) {
		command.Refused()
	}
	return err == nil
}

// intactOffsets returns those of the plain messages in the node's newest log of a partition, which may be one that it has set aside.
func (n *node) intactOffsets(p model.Partition) (newest map[uint64]bool) {
	var disk *vfs.Mem
	n.withDisk(func(d *vfs.Mem) { disk = d })
	var dirs []string
	for dir, of := range n.replicaDirs() {
		if of == p {
			dirs = append(dirs, dir, path.Join(dir, snapshot.QuarantineName))
		}
	}
	var latest uint64
	for _, dir := range dirs {
		offsets, term := map[uint64]bool{}, uint64(0)
		_ = segment.Dump(disk, dir, func(item segment.DumpItem) error { // what it cannot read is not demanded
			if r, ok := item.(*segment.DumpRecord); ok && !r.Corrupt() {
				if term = r.Term; r.Generation != nil {
					clear(offsets)
				}
				plain := r.DumpData != nil && r.Marker == "" && r.Transaction == 0 && r.Survivors == nil
				for i := uint32(0); plain && i < r.Count; i++ {
					offsets[r.Offset+uint64(i)] = true
				}
			}
			return nil
		})
		if term > latest {
			newest, latest = offsets, term
		}
	}
	return newest
}
