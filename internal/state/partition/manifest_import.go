package partition

import (
	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// importedManifest returns the manifest after the import of a run, or nil if the local log does not continue it. Objects that the
// partition has uploaded meanwhile are still local, and are uploaded again.
func (s *state) importedManifest(current *Manifest, run tier.Run) *Manifest {
	end := run.End()
	if current.Generation != 0 || current.Epoch >= tier.ImportEpoch || current.LocalStart != 0 || s.image != nil || s.keep != end {
		return nil
	}
	run.Epoch = tier.ImportEpoch
	return manifestOf(run)
}

// RunCheckpoint returns the state of a partition that has only a run of its own objects. Its local log begins at the run's end.
func RunCheckpoint(run tier.Run) []byte {
	p := New(Config{})
	p.state = state{generation: run.Generation, keep: run.End(), next: run.End()}
	p.applyImport(manifestOf(run), run)
	return p.Checkpoint(nil)
}

func manifestOf(run tier.Run) *Manifest {
	end := run.End()
	m := &Manifest{Generation: run.Generation, Epoch: run.Epoch, LocalStart: end, Objects: run.Objects}
	for _, o := range run.Objects {
		m.count(o, 1)
	}
	for _, k := range run.Keys {
		m.Keys = append(m.Keys, tier.KeyUse{ID: k.ID, Next: min(k.Next, end)}) // a recovery may use only the first objects of a run
	}
	return m
}

// applyImport lowers the log start. Readers hide aborted batches only in a partition with a transaction table, so they must see that
// first, then the manifest, and the new start last.
func (p *Replica) applyImport(m *Manifest, run tier.Run) {
	if t := p.transactionTable(); t.visibleEnd <= run.End() {
		t.visibleEnd = run.Readable
	}
	p.setManifest(m)
	p.state.keep = run.Start
	p.publish()
	p.reportManifestKeys()
	p.notifyProgress()
}

// AppendRun encodes a run without the names of its source:
//
//	[start:8][readable end:8][last term:8][objects:4] objects, and [key id:8][end of its last object:8] up to the end
func AppendRun(dst []byte, run tier.Run) []byte {
	dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, run.Start), run.Readable), run.LastTerm)
	dst = le.AppendUint32(dst, uint32(len(run.Objects)))
	for _, o := range run.Objects {
		dst = appendObject(dst, o)
	}
	for _, k := range run.Keys {
		dst = le.AppendUint64(append(dst, k.ID[:]...), k.Next)
	}
	return dst
}

// ParseRun decodes what AppendRun wrote. It accepts only a run that makes a valid manifest.
func ParseRun(b []byte) (tier.Run, error) {
	r := manifestCursor(b)
	run := readRun(&r)
	return run, r.Err()
}

func readRun(r *cursor.Cursor) tier.Run {
	run := tier.Run{Start: r.U64(), Readable: r.U64(), LastTerm: r.U64()}
	for n := r.U32(); n > 0 && r.OK(); n-- {
		o := readObject(r)
		if first := len(run.Objects) == 0; first && (o.Base > run.Start || o.Next <= run.Start) || !first && o.Base != run.End() {
			r.Failf("object from offset %d to %d does not continue a run at %d", o.Base, o.Next, run.End())
		}
		run.Objects = append(run.Objects, o)
	}
	for r.OK() && len(r.Rest()) > 0 {
		run.Keys = append(run.Keys, tier.KeyUse{ID: readKeyID(r), Next: r.U64()})
	}
	if n := len(run.Objects); r.OK() && (n == 0 || run.Readable > run.End()) {
		r.Failf("run of %d objects up to offset %d, readable up to %d", n, run.End(), run.Readable)
	}
	return run
}
