package simulation

import (
	"errors"
	"maps"
	"math"
	"os"
	"slices"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// storedMessage identifies a message on a disk. A deposed leader may have another one at the same offset.
type storedMessage struct {
	offset, term, timestamp uint64
	transaction             storedTransaction // zero = none
	marker                  bool
}

type storedTransaction struct{ producer, number uint64 }

var errTornWrite = errors.New("the log ends at a torn write")

// inflict is node.inflict for the step's target.
func (s *step) inflict(damage func()) {
	s.node.inflict(damage)
	s.history.Blame(s.Row, s.now())
}

// inflict does damage of which the model has just been told, and which takes no time. For each partition that this takes beyond the
// promise, it tells the model which messages are left.
func (n *node) inflict(damage func()) {
	w, now := n.w, n.w.now()
	before := map[model.Partition]map[storedMessage]bool{}
	for _, p := range append(w.partitions(), w.mirrorPartitions()...) {
		switch {
		case !w.history.Endangered(p, now):
		case w.history.Resetting(p) && w.history.HasRecovery(p): // the logs of former replicas would pass for copies
			before[p] = nil
		default:
			before[p] = storedMessages(p, append(without(w.members(), n), n), (*node).currentDisk)
		}
	}
	damage()
	for p, had := range before {
		left := survivingOffsets(had, storedMessages(p, w.holdersOfCopies(p, now), (*node).reliableDisk))
		w.log("model", "%v is beyond the guarantees: %d messages were on its disks, and %d offsets are demanded", p, len(had), len(left))
		w.history.Survived(p, now, model.Survivors{Offsets: left, Stable: stableOffset(had, left)})
	}
}

// holdersOfCopies returns the nodes whose logs a partition must not give up after a fault. If a disk was lost, those are all its replicas.
// A power failure may take whatever no voter has flushed, so there the replicas that are being added or removed do not count.
func (w *world) holdersOfCopies(p model.Partition, fault model.Time) []*node {
	placed := w.view.Load().placements[p]
	replicas := slices.DeleteFunc(w.members(), func(n *node) bool { return !slices.Contains(placed.Replicas, n.name) })
	lostDisk := func(n *node) bool {
		stillEmpty := w.history.LostSince(n.name, p, 0) && len(storedMessages(p, []*node{n}, (*node).currentDisk)) == 0
		return stillEmpty || w.history.LostSince(n.name, p, fault)
	}
	if slices.ContainsFunc(replicas, lostDisk) {
		return replicas
	}
	demoting := w.moveOf(p).demoting
	return slices.DeleteFunc(replicas, func(n *node) bool { return n.leaving.Load() || !countsAsVoter(placed, demoting, n.name) })
}

// countsAsVoter reports whether a replica is certain to vote.
func countsAsVoter(placed wire.PartitionPlacement, demoting bool, node string) bool {
	demoted := demoting && len(placed.Adding) == 0 && slices.Contains(placed.Removing, node)
	return slices.Contains(placed.Replicas, node) && !slices.Contains(placed.Adding, node) && !demoted
}

// survivingOffsets returns the offsets at which no message was destroyed. Those before the local logs are offloaded or deleted. They count
// if a later message is left, because its replica knows the objects.
func survivingOffsets(before, after map[storedMessage]bool) map[uint64]bool {
	left, first := map[uint64]bool{}, uint64(mostMessages)
	for m := range before {
		left[m.offset], first = true, min(first, m.offset)
	}
	for m := range before {
		if !after[m] {
			delete(left, m.offset)
		}
	}
	for offset := uint64(0); offset < first && len(left) > 0; offset++ {
		left[offset] = true
	}
	return left
}

// stableOffset returns the first offset of a transaction that had no marker, or has lost one. It is 0 if that offset is not known.
func stableOffset(before map[storedMessage]bool, left map[uint64]bool) uint64 {
	first := map[storedTransaction]uint64{}
	ended := map[storedTransaction]bool{}
	for m := range before {
		earlier, known := first[m.transaction]
		if m.marker {
			ended[m.transaction] = true
		} else if !known || m.offset < earlier {
			first[m.transaction] = m.offset
		}
	}
	stable := uint64(math.MaxUint64)
	for m := range before {
		if m.marker && !left[m.offset] || m.transaction != (storedTransaction{}) && !ended[m.transaction] {
			stable = min(stable, first[m.transaction])
		}
	}
	return stable
}

func (n *node) currentDisk() (disk *vfs.Mem) {
	n.withDisk(func(d *vfs.Mem) { disk = d })
	return disk
}

// reliableDisk returns a copy of the node's disk whose logs lack what a failed flush has taken, or what a failing one may take.
func (n *node) reliableDisk() *vfs.Mem {
	disk := n.currentDisk().KillClone()
	failing := vfs.NewFaulty(disk, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && n.flushFaults.Load() > 0 {
			return syscall.EIO
		}
		return nil
	})
	for _, name := range listFiles(disk, dataDir+"/streams") {
		file, err := failing.OpenFile(name, os.O_RDWR)
		if err != nil {
			continue
		}
		size, _ := file.Size() // only the flush can fail in memory, and that is intended
		_ = file.Sync()
		_ = file.DropCache(0, size)
		_ = file.Close()
	}
	return disk
}

// storedMessages returns the intact messages of a partition on some nodes.
func storedMessages(p model.Partition, nodes []*node, diskOf func(*node) *vfs.Mem) map[storedMessage]bool {
	all := map[storedMessage]bool{}
	for _, n := range nodes {
		for dir, of := range n.replicaDirs() {
			if of == p {
				maps.Copy(all, messagesIn(diskOf(n), dir, n.w.history.Damaged(n.name, p) == model.Corrupt))
			}
		}
	}
	return all
}

// messagesIn returns the intact messages of a replica since its last purge. Unless it is corrupt, its first invalid record is its end.
func messagesIn(disk *vfs.Mem, dir string, corrupt bool) map[storedMessage]bool {
	messages := map[storedMessage]bool{}
	_ = segment.Dump(disk, dir, func(item segment.DumpItem) error { // what it cannot read is no copy
		switch r, isRecord := item.(*segment.DumpRecord); {
		case item.Corrupt() && !corrupt:
			return errTornWrite
		case item.Corrupt() || !isRecord:
		case r.Generation != nil:
			clear(messages)
		case r.DumpData != nil && r.Marker != "gap":
			for i := range uint64(min(r.Count, mostMessages)) {
				messages[storedMessage{r.Offset + i, r.Term, r.Timestamp, transactionOf(r.DumpData), r.Marker != ""}] = true
			}
		}
		return nil
	})
	return messages
}

func transactionOf(r *segment.DumpData) storedTransaction {
	if r.Transaction == 0 || r.Producer == nil {
		return storedTransaction{}
	}
	return storedTransaction{r.Producer.ID, r.Transaction}
}
