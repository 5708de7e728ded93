package simulation

import (
	"math/rand/v2"
	"path"
	"slices"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/test/simulation/model"
)

var corruptMarkerRow = row{name: "corrupt marker", damages: true, masks: true, run: corruptMarker}

// addCorruptRecords aims corruption at the records that decide transactions, which random positions rarely hit. It has its own random
// numbers, so that it leaves the rest of a seed's plan as it is.
func addCorruptRecords(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x7265636f7264))
	i := slices.IndexFunc(p.Workloads, func(w Workload) bool { return findWorkload(w.Row).transactional })
	if i < 0 || p.Cluster.Nodes > 1 && !oneIn(rng, 8) { // without another copy, the node has to go on by itself
		return
	}
	s := generateStep(rng, p, *findRow(pick(rng, corruptMarkerRow.name, "damaged coordinator")), nil)
	s.Topic, s.Partition, s.Target, s.Trigger = p.Workloads[i].Topic, 0, Primary, nil
	p.Steps = append(p.Steps, s)
}

// corruptMarker corrupts the marker of a committed transaction during a crash.
func corruptMarker(s *step) bool {
	defer s.node.kill()()
	dir, p, found := s.chooseReplica()
	if !found {
		return false
	}
	var markers []storedRecord
	s.node.withDisk(func(disk *vfs.Mem) { markers = replayedRecords(disk, dir) })
	markers = slices.DeleteFunc(markers, func(r storedRecord) bool { return r.DumpData == nil || r.Marker != "commit" })
	if len(markers) == 0 || !s.history.TryDamage(s.node.name, model.Corrupt, p) {
		return false
	}
	s.inflict(func() { s.corruptRecord(pick(s.rng, markers...)) })
	return true
}

// storedRecord is a record in a node's log.
type storedRecord struct {
	segment.DumpRecord

	file string
}

// replayedRecords returns the records of a replica that no checkpoint covers.
func replayedRecords(disk *vfs.Mem, dir string) (records []storedRecord) {
	checkpoint, file := newestCheckpoint(disk, dir), ""
	_ = segment.Dump(disk, dir, func(item segment.DumpItem) error { // what it cannot read is corrupt already
		switch item := item.(type) {
		case *segment.DumpSegment:
			file = path.Join(dir, item.File)
		case *segment.DumpRecord:
			if item.Index > checkpoint {
				records = append(records, storedRecord{*item, file})
			}
		}
		return nil
	})
	return records
}

// corruptRecord flips a bit of one of the target's records.
func (s *step) corruptRecord(r storedRecord) {
	at := r.Position + s.rng.Int64N(r.Bytes)
	s.log(s.node.name, "has a flipped bit at byte %d of %s, in entry %d", at, r.file, r.Index)
	s.node.withDisk(func(disk *vfs.Mem) { disk.Corrupt(r.file, at, 1) })
}
