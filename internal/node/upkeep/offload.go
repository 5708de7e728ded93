package upkeep

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
)

// verifyTime is how long one offload goes on to further objects. It keeps the results recent, and frees disk space steadily.
const verifyTime = 5 * time.Second

// offload deletes the local copies of segments whose objects it has just downloaded and verified. It replaces an object that it cannot
// verify, whatever the cause: a bad sector or an archived object looks like an outage, but would stop the partition's tiering for good.
func (j *tierJob) offload(segs []segment.Info) error {
	if err := j.confirmSettings(); err != nil {
		return err
	}
	verified, problem := j.verifyObjects(segs)
	switch {
	case verified > 0:
		return j.commit(&partition.TierChange{Op: partition.TierOffload, LocalStart: segs[verified-1].NextOffset})
	case errors.Is(problem, errNoSlot), j.s.tasks.Context().Err() != nil:
		return problem
	}
	return j.uploadAgain(segs[0], problem)
}

// verifyObjects returns how many of the first segments it has found intact in the store, and what is wrong with the next one.
func (j *tierJob) verifyObjects(segs []segment.Info) (int, error) {
	slots, m := &j.s.uploads.verifying, j.plan.Manifest
	if err := slots.acquire(j.s.tasks.Context(), segs[0].LastTimestamp); err != nil {
		return 0, err
	}
	defer slots.release()
	began := time.Now()
	for i, seg := range segs {
		if err := j.verifyObject(m.Objects[m.Find(seg.BaseOffset)], true); err != nil {
			return i, err
		} else if time.Since(began) >= verifyTime {
			return i + 1, nil
		}
	}
	return len(segs), nil
}

// verifyObject reads an object's footer, or with deep all of it. It gives up when the store stops sending.
func (j *tierJob) verifyObject(o tier.Object, deep bool) error {
	verify := func(ctx context.Context, from objstore.Store) error {
		return tier.VerifyObject(ctx, from, j.nameOf(o), o, deep)
	}
	if err := tier.Download(j.s.tasks.Context(), j.s.cfg.Store.Bucket(), verify); err != nil {
		return fmt.Errorf("verify the object with offsets %d to %d: %w", o.Base, o.Next-1, err)
	}
	return nil
}
