package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

const (
	// uploadCheckBytes is how much is restored to a partition between two checks of its uploads.
	uploadCheckBytes = metadata.MaxUploadBacklog / 16
	// uploadPatience is how long uploads may fail before a restore gives up.
	uploadPatience = 5 * time.Minute
)

// uploadWait applies backpressure to the restore of a tiered partition, which may be larger than the disks.
type uploadWait struct {
	status    func(context.Context) (wire.TieredPartition, error) // nil = the partition offloads nothing
	unchecked int                                                 // bytes
	frees     bool                                                // some topic of the backup offloads
}

func (r *restoring) newUploadWait(cat *metadata.Catalog, p *Partition, frees bool) *uploadWait {
	s, t := cat.Topic(wire.ID(p.Stream), wire.ID(p.Topic))
	if t == nil || !t.Tiering().Offloads() {
		return &uploadWait{frees: frees}
	}
	return &uploadWait{frees: frees, status: func(ctx context.Context) (wire.TieredPartition, error) {
		topic, err := r.client.TieredTopic(ctx, s.Name, t.Name)
		if err != nil || int(p.ID) >= len(topic.Partitions) {
			return wire.TieredPartition{}, err
		}
		return topic.Partitions[p.ID], nil
	}}
}

// admit returns when the partition may take some more bytes.
func (w *uploadWait) admit(ctx context.Context, bytes int) error {
	if w.unchecked += bytes; w.status == nil || w.unchecked < uploadCheckBytes {
		return nil
	}
	for w.unchecked = 0; ; {
		switch p, err := w.status(ctx); {
		case err != nil:
			return fmt.Errorf("check the uploads to the object store: %w", err)
		case p.PendingBytes <= metadata.MaxUploadBacklog:
			return nil
		case p.Error == partition.ErrHasImage.Error(), p.Error == partition.ErrManifestFull.Error():
			return nil // only retention ends these, and it is off during a restore
		case p.Error != "" && time.Duration(p.PendingAge)*time.Microsecond >= uploadPatience:
			return fmt.Errorf("uploads to the object store have stalled; fix the cause and repeat the restore: %s", p.Error)
		}
		if !clock.Sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
}

func anyTopicOffloads(cat *metadata.Catalog) bool {
	return slices.ContainsFunc(slices.Collect(cat.Topics()), func(t *metadata.Topic) bool { return t.Tiering().Offloads() })
}

// retryWhileFull repeats a write that a full disk refuses, since the backlog that admit allows may be more than the disks have free.
func (w *uploadWait) retryWhileFull(ctx context.Context, write func() error) error {
	for began := time.Now(); ; {
		switch err := write(); {
		case !w.frees || !errors.Is(err, wire.ErrCannotAppendMessage):
			return err
		case time.Since(began) >= uploadPatience:
			return fmt.Errorf("the disks are full and offloads have freed too little; see `whippet tier status`, and repeat the restore: %w", err)
		case !clock.Sleep(ctx, time.Second):
			return context.Cause(ctx)
		}
	}
}
