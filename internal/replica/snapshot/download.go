package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

const (
	// stallTimeout is how long a download continues without progress.
	stallTimeout = 30 * time.Second
	minBackoff   = 20 * time.Millisecond
	maxBackoff   = time.Second
)

// Download fetches the files of a manifest into a staging directory. A fetched segment is valid for any manifest that lists it, so an
// interrupted download resumes even under another leader.
type Download struct {
	Manifest  *Manifest
	StateOnly bool // the group has no messages; set before Run

	service *Service
	dir     Dir
	log     *segment.Log    // the one to be replaced
	ctx     context.Context // created before Run, so that the Receiver can cancel it
	cancel  context.CancelFunc
	left    atomic.Int64 // bytes of segments that are not in place yet

	// Owned by Run until it returns.
	source        Source
	lastProgress  time.Time
	later         int64  // bytes of the segments after the current one
	failedSegment uint64 // first index of a segment that the leader could not deliver, 0 = none
}

// report returns a message to the leader, without its term.
func (d *Download) report(kind side.Kind) side.Message {
	m := side.Message{Kind: kind, To: d.source.replica, Nonce: d.Manifest.Index}
	if kind == side.CopyFailed {
		m.Index = d.failedSegment
	} else if d.source.move {
		m.Index = uint64(d.left.Load())
	}
	return m
}

func (d *Download) staging() string { return d.dir.Staging(d.Manifest.Index) }

// Run fetches all files and makes them durable. The caller must keep the log pinned, because its segments are reused in place.
func (d *Download) Run() error {
	ctx := d.ctx
	defer d.cancel()
	if err := d.service.downloadSlots.acquire(ctx, d.source.move); err != nil {
		return err
	}
	defer d.service.downloadSlots.release(d.source.move)
	defer d.source.Close()
	if err := d.dir.prepare(d.Manifest); err != nil {
		return Local(fmt.Errorf("prepare %s: %w", d.staging(), err))
	}
	d.lastProgress = time.Now()
	if err := d.retry(ctx, d.fetchCheckpoint); err != nil {
		return err
	}
	d.later = d.Manifest.segmentBytes()
	for i := range d.Manifest.Pieces {
		p := &d.Manifest.Pieces[i]
		d.left.Store(d.later)
		d.later -= p.Length
		if reused, err := d.reuseSegment(ctx, p); err != nil {
			return err
		} else if reused {
			d.lastProgress = time.Now()
			continue
		}
		if err := d.retry(ctx, func(ctx context.Context) error { return d.fetchSegment(ctx, p) }); err != nil {
			// Connections that keep breaking at the same position point to the leader's disk. A single attempt proves nothing.
			if sourceDamaged(err) || !d.service.cfg.NoRetry && !errors.Is(err, errBusy) {
				d.failedSegment = p.First
			}
			return err
		}
	}
	if err := d.admitKeys(); err != nil {
		return Local(err)
	}
	return Local(d.dir.Seal(d.Manifest))
}

// admitKeys keeps a move from taking messages to a node that cannot read them. A voter gets them in any case, to restore the redundancy.
func (d *Download) admitKeys() error {
	keys := d.service.cfg.Keys
	if !keys.Watches() {
		return nil
	}
	ids, err := d.service.cfg.StateKeys(d.Manifest.Group, d.staging())
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := keys.AdmitKey(id, d.source.move); err != nil {
			return err
		}
	}
	return segment.AdmitKeys(keys, d.dir.FS, d.staging(), d.source.move)
}

// sourceDamaged reports whether the leader's data is wrong, missing or unreadable.
func sourceDamaged(err error) bool { return IsMissing(err) || errors.Is(err, errPeerDisk) }

// retry repeats a step while the download makes progress. A corrupt source is not retried: the leader must hear of it first.
func (d *Download) retry(ctx context.Context, step func(context.Context) error) error {
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		err := step(ctx)
		if err == nil || IsLocal(err) || sourceDamaged(err) || d.service.cfg.NoRetry || time.Since(d.lastProgress) >= stallTimeout {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// fetchCheckpoint downloads and stores the checkpoint.
func (d *Download) fetchCheckpoint(ctx context.Context) error {
	fs, dir, id := d.dir.FS, d.staging(), uint64(d.Manifest.Group)
	// An earlier attempt may have fetched it. The index alone does not identify it, because each leader writes its own.
	if body, err := segment.ReadCheckpoint(fs, dir, id, d.Manifest.Index); err == nil && xxh3.Hash(body) == d.Manifest.CheckpointSum {
		return nil
	}
	var body []byte
	q := request{what: bulkCheckpoint, group: d.Manifest.Group, index: d.Manifest.Index, to: d.Manifest.CheckpointBytes}
	err := d.source.fetch(ctx, q, func(chunk []byte) error {
		d.lastProgress = time.Now()
		body = append(body, chunk...)
		return nil
	})
	if err != nil {
		return err
	}
	if xxh3.Hash(body) != d.Manifest.CheckpointSum {
		return errors.New("snapshot: downloaded checkpoint does not match the manifest")
	}
	// Validate it now: during the installation the old files are already gone.
	if _, _, _, err := DecodeCheckpoint(body, 0); err != nil {
		return err
	}
	if n := int64(len(body)); !d.service.cfg.Space.Admit(n) && !d.service.cfg.Space.AdmitAs(d.class(), n) {
		return Local(segment.ErrDiskFull)
	}
	return Local(segment.WriteCheckpoint(fs, dir, id, d.Manifest.Index, body))
}

// reuseSegment looks for an intact local copy of a segment: first in the log, where it then stays, then among the quarantined files.
func (d *Download) reuseSegment(ctx context.Context, p *segment.SnapshotFile) (bool, error) {
	fs, staged := d.dir.FS, filepath.Join(d.staging(), p.Name())
	for _, dir := range [...]string{d.dir.Path, filepath.Join(d.dir.Path, QuarantineName)} {
		name := filepath.Join(dir, p.Name())
		if info, err := fs.Stat(name); err != nil || info.Size != p.Length {
			continue
		}
		if segment.VerifySnapshotFile(fs, dir, uint64(d.Manifest.Group), *p, ctx.Err) != nil {
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			continue
		}
		// It counts as downloaded from now on, and may exist only in the page cache.
		if err := syncFile(fs, name); err != nil {
			return false, Local(err)
		}
		if dir == d.dir.Path {
			// The installation would move what an earlier attempt fetched over it, complete or not.
			if err := fs.Remove(staged); err != nil && !vfs.IsNotExist(err) {
				return false, Local(err)
			}
			return true, nil
		}
		if _, err := vfs.MakeDirs(fs, filepath.Dir(staged)); err != nil {
			return false, Local(err)
		}
		return true, Local(fs.Rename(name, staged)) // Seal flushes the new name
	}
	return false, nil
}

// fetchSegment downloads the missing part of a segment, and verifies it.
func (d *Download) fetchSegment(ctx context.Context, p *segment.SnapshotFile) error {
	fs, dir := d.dir.FS, d.staging()
	name := filepath.Join(dir, p.Name())
	if _, err := vfs.MakeDirs(fs, filepath.Dir(name)); err != nil {
		return Local(err)
	}
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return Local(err)
	}
	err = d.resumeFile(ctx, p, f)
	if err == nil {
		if serr := f.Sync(); serr != nil {
			// The next attempt would resume after bytes that are only in the page cache, and its flush would succeed.
			err = Local(errors.Join(serr, f.Truncate(0)))
		}
	}
	if cerr := f.Close(); err == nil && cerr != nil {
		err = Local(cerr)
	}
	if err != nil {
		return err
	}
	// Verify the whole file: its beginning may come from an earlier attempt or another leader.
	err = segment.VerifySnapshotFile(fs, dir, uint64(d.Manifest.Group), *p, ctx.Err)
	var bad *segment.VerifyError
	switch {
	case errors.As(err, &bad):
		// Otherwise the next attempt would consider it complete and fail the same way.
		if rerr := fs.Remove(name); rerr != nil {
			return Local(rerr)
		}
		return err
	case err != nil && ctx.Err() == nil:
		return Local(err)
	case err != nil:
		return err
	}
	d.lastProgress = time.Now()
	return nil
}

// resumeFile downloads a segment from the current end of its file.
func (d *Download) resumeFile(ctx context.Context, p *segment.SnapshotFile, f vfs.File) error {
	have, err := f.Size()
	if err != nil {
		return Local(err)
	}
	if have > 0 {
		header := make([]byte, record.SegmentHeaderSize)
		n, err := f.ReadAt(header, 0)
		if err != nil && !errors.Is(err, io.EOF) {
			return Local(err)
		}
		if !bytes.Equal(header[:n], p.Header(uint64(d.Manifest.Group))[:n]) {
			have = 0 // from a diverged log
		}
	}
	// An earlier manifest may have listed a longer prefix.
	if size, _ := f.Size(); size != min(have, p.Length) {
		have = min(have, p.Length)
		if err := f.Truncate(have); err != nil {
			return Local(err)
		}
	}
	if have == p.Length {
		return nil
	}
	if need := d.later + p.Length - have; d.source.move && !d.leavesHeadroom(need) {
		return Local(fmt.Errorf("the copy needs %d more bytes: %w", need, segment.ErrDiskFull))
	}
	return d.source.FetchSegment(ctx, d.Manifest.Group, p.First, p.Generation, have, p.Length, func(chunk []byte) error {
		if !d.admit(int64(len(chunk)), d.later+p.Length-have) {
			return Local(segment.ErrDiskFull) // the remaining space is reserved for acknowledged writes
		}
		if _, err := f.WriteAt(chunk, have); err != nil {
			return Local(err)
		}
		have += int64(len(chunk))
		d.left.Store(d.later + p.Length - have)
		d.lastProgress = time.Now()
		return nil
	})
}

// admit reports whether n of the remaining bytes may be written. A full disk takes a snapshot that frees space, or one without messages,
// but only if all of it fits: half a download would keep the emergency space.
func (d *Download) admit(n, remaining int64) bool {
	space := d.service.cfg.Space
	if space.Admit(n) || (d.freesSpace() || d.StateOnly) && space.AdmitAs(d.class(), remaining) {
		return true
	}
	space.NoteRefused(n, d.service.cfg.Clock.Mono()) // the disk may be just above its reserve, and the leader must not count on this replica
	return false
}

// class keeps the state of a coordinator, which clients enlarge, out of the space for remedies.
func (d *Download) class() nodedir.Class {
	if d.StateOnly && d.Manifest.Group != group.Metadata {
		return nodedir.Session
	}
	return nodedir.Remedy
}

// leavesHeadroom reports whether the disk stays well above its reserve after n more bytes. A move must not fill the disk, since every
// other partition on it would then reject writes. The metadata is exempt: its learners need it to learn of deletions.
func (d *Download) leavesHeadroom(n int64) bool {
	space := d.service.cfg.Space
	return d.Manifest.Group == group.Metadata || space.Reserve() < 0 || space.HasHeadroom(n+2*space.Reserve()) || d.freesSpace()
}

// freesSpace reports whether the snapshot is smaller than the log it replaces. That is how a node with a full disk gets rid of data
// that was purged or deleted in the meantime.
func (d *Download) freesSpace() bool { return d.Manifest.segmentBytes() < d.log.Extent().Bytes }

// NeedsSpaceOfLog reports whether the snapshot would fit in place of the local log, all of whose entries the leader has deleted.
func (d *Download) NeedsSpaceOfLog() bool {
	spare, known := d.service.cfg.Space.Available(nodedir.Rewrite)
	freed := d.log.Extent().Bytes
	fits := known && int64(spare)+freed > d.left.Load()+d.service.cfg.Space.Emergency()/2
	return fits && freed > 0 && d.Manifest.Pieces[0].First > d.log.LastIndex()
}

func syncFile(fs vfs.FS, name string) error {
	f, err := fs.OpenFile(name, os.O_RDWR)
	if err != nil {
		return err
	}
	if _, err = vfs.RestoreLostWrites(f, 0); err == nil { // an earlier flush of it may have failed
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = fs.SyncDir(filepath.Dir(name))
	}
	return err
}
