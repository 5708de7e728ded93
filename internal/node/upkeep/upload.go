package upkeep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

const (
	// assumedWriteRate, in bytes per second, extends the stall timeout for a store that has received an object and is making it durable.
	assumedWriteRate = 4 << 20
	// An object that cannot be read back is stored again only after a pause, because a versioned bucket keeps every copy. The pause begins
	// at lostPause if the object is known to be lost and otherwise at unreadablePause, and grows fourfold with each copy.
	lostPause       = time.Second
	unreadablePause = 5 * time.Minute
	maxStorePause   = 6 * time.Hour
)

// preparedUpload is kept across the attempts that the store refuses at once. Otherwise an outage would keep the node reading segments.
type preparedUpload struct {
	*tier.Upload

	term, lastIndex uint64

	stored   *tier.Upload // the store has accepted it, but the manifest does not have it yet
	storedAt time.Time
	copies   int
}

// needsNewCopy reports whether the stored object is to be replaced after a verification has failed.
func (p *preparedUpload) needsNewCopy(failure error) bool {
	pause := unreadablePause
	if tier.IsLost(failure) {
		pause = lostPause
	}
	return time.Since(p.storedAt) >= min(pause<<(2*min(p.copies-1, 8)), maxStorePause)
}

// upload copies a segment to the store, reads back its footer or with deep all of it, and adds it to the manifest.
func (j *tierJob) upload(seg segment.Info, deep bool) error {
	if j.prepared.term != j.plan.term || j.prepared.lastIndex != seg.LastIndex {
		// A commit that is only in page caches can be lost with the power, and its offsets given to other messages.
		if err := j.part.flushQuorum(j.s.tasks.Context()); err != nil {
			return fmt.Errorf("flush the replicas before an upload: %w", err)
		}
		j.prepared = preparedUpload{term: j.plan.term, lastIndex: seg.LastIndex}
	}
	u, err := j.copySegment(seg, deep)
	if errors.As(err, new(*record.CorruptionError)) {
		if err = j.repair(err); err == nil {
			u, err = j.copySegment(seg, deep)
		}
	}
	if err != nil {
		return fmt.Errorf("upload offsets %d to %d: %w", seg.BaseOffset, seg.NextOffset-1, err)
	}
	if err = j.commit(&partition.TierChange{Op: partition.TierUpload, Object: u.Object, Keys: u.Keys}); err == nil {
		j.prepared.stored = nil
	}
	return err
}

func (j *tierJob) repair(corruption error) error {
	ctx, cancel := context.WithTimeout(j.s.tasks.Context(), time.Minute)
	defer cancel()
	if err := j.part.Log().RepairFile(ctx, corruption); err != nil {
		return fmt.Errorf("%w: %w", corruption, err)
	}
	return nil
}

// copySegment holds an upload slot, and waits for nothing but the disk and the store.
func (j *tierJob) copySegment(seg segment.Info, deep bool) (u *tier.Upload, err error) {
	slots := &j.s.uploads.copying
	if err := slots.acquire(j.s.tasks.Context(), seg.LastTimestamp); err != nil {
		return nil, err
	}
	defer slots.release()
	if u = j.prepared.stored; u != nil {
		if err := j.verifyObject(u.Object, deep); err == nil || !j.prepared.needsNewCopy(err) {
			return u, err
		}
	}
	if u, j.prepared.Upload = j.prepared.Upload, nil; u == nil {
		if u, err = j.prepare(seg); err != nil {
			return nil, err
		}
	}
	if err := j.put(u); err != nil {
		return nil, err
	}
	j.prepared.stored, j.prepared.storedAt, j.prepared.copies = u, time.Now(), j.prepared.copies+1
	return u, j.verifyObject(u.Object, deep)
}

func (j *tierJob) prepare(seg segment.Info) (*tier.Upload, error) {
	file, ok := j.part.Files().SealedFile(seg.LastIndex)
	if !ok {
		return nil, partition.ErrStaleChange
	}
	aborts, err := j.part.Machine().Aborts(seg.BaseOffset, seg.NextOffset)
	if err != nil {
		return nil, err
	}
	// A purge, or a trim beyond the segment, has dropped the aborts whose markers are in later segments.
	now, err := j.part.Machine().Tiers()
	if err != nil {
		return nil, err
	}
	if now.Start >= seg.NextOffset || now.Manifest.Generation != j.plan.Manifest.Generation {
		return nil, partition.ErrStaleChange
	}
	return tier.Prepare(j.s.tasks.Context(), file, file.Path, file.Start, file.End, j.s.cfg.Keys, aborts)
}

// put sends an object at the node's upload rate. It gives up when the store stops reading, or this node stops leading.
func (j *tierJob) put(u *tier.Upload) error {
	s, term := j.s, j.plan.term
	ctx, cancel := context.WithCancelCause(s.tasks.Context())
	defer cancel(nil)
	stalled := time.AfterFunc(tier.StallTimeout, func() { cancel(tier.ErrStalled) })
	defer stalled.Stop()
	var begun atomic.Bool
	body := readerAtFunc(func(p []byte, pos int64) (int, error) {
		begun.Store(true)
		if l := j.part.Leadership(); !l.Ready || l.Term != term {
			cancel(replica.ErrNotLeader)
		}
		delay := s.uploads.rate.Reserve(int64(len(p)))
		stalled.Reset(delay + tier.StallTimeout + time.Duration(pos+int64(len(p)))/assumedWriteRate*time.Second)
		if ctx.Err() != nil || delay > 0 && !clock.Sleep(ctx, delay) {
			return 0, ctx.Err()
		}
		n, err := u.Body.ReadAt(p, pos)
		if err != nil && !errors.Is(err, io.EOF) {
			cancel(err) // the store's client would retry, and hide the cause
		}
		return n, err
	})
	err := s.cfg.Store.Bucket().Put(ctx, j.nameOf(u.Object), body, int64(u.Size), u.MD5)
	if err == nil {
		return nil
	}
	if !begun.Load() {
		j.prepared.Upload = u
	}
	return cmp.Or(context.Cause(ctx), err)
}

type readerAtFunc func(p []byte, pos int64) (int, error)

func (f readerAtFunc) ReadAt(p []byte, pos int64) (int, error) { return f(p, pos) }

// flushQuorum makes everything that this primary has applied durable on a quorum.
func (p Partition) flushQuorum(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*store.CommitWait)
	defer cancel()
	return p.s.cfg.Router.FlushAsPrimary(ctx, p.Partition)
}
