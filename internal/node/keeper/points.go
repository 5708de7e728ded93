package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
)

const (
	keptPoints           = 6
	defaultPointInterval = 10 * time.Minute
	// pointCheck is how often the catalog is compared with the last recovery point, and so limits their rate.
	pointCheck = time.Second
	pointRetry = 5 * time.Second
	// minSampleAge limits the rate of the samples that changes cause.
	minSampleAge = 10 * time.Second
)

// PointConfig configures recovery points.
type PointConfig struct {
	Interval time.Duration // between two samples of the positions; 0 = ten minutes
	Keys     [][]byte      // all of the node's
	Encrypt  bool          // with the first key
	// Credentials are included even without encryption.
	Credentials bool
}

// pointWriter writes the recovery points of one term as the metadata leader. Positions are sampled on a goroutine of their own, so that
// an unavailable partition never delays a revocation.
type pointWriter struct {
	cfg       Config
	bucket    *tier.Bucket
	claims    *claims
	collector *collector

	positions atomic.Pointer[tier.Positions] // immutable; nil until the previous leader's have been read

	// What the last point has. These belong to the caller of writeIfDue.
	catalog   *metadata.Catalog
	written   *tier.Positions
	abandoned []string
	time      uint64
}

// writePoints runs until ctx ends.
func (k *Keeper) writePoints(ctx context.Context, d *duties) {
	select {
	case <-d.claims.listed:
	case <-ctx.Done():
		return
	}
	w := &pointWriter{cfg: k.cfg, bucket: k.bucket, claims: d.claims, collector: d.collector}
	var wg sync.WaitGroup
	wg.Go(func() { w.sampleLoop(ctx, &d.trimmed) })
	k.repeat(ctx, "cannot write a recovery point", w.writeIfDue, &d.pointError, pointCheck, pointRetry)
	wg.Wait()
}

// reportTrims asks the metadata leader for a sample after this node's trims, or a rebuild would restore the deleted records.
func (k *Keeper) reportTrims(ctx context.Context) {
	failed := func() bool {
		ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
		defer cancel()
		_, err := reportCall.Call(ctx, k.cfg.Router, objectReport{Trimmed: true})
		return err != nil
	}
	for ; ctx.Err() == nil; clock.Sleep(ctx, pointCheck) {
		select {
		case <-k.cfg.Store.TierTrimmed():
			for failed() && clock.Sleep(ctx, pointRetry) {
			}
		case <-ctx.Done():
		}
	}
}

// sampleLoop samples the positions once per interval, and sooner after a trim or a change to the catalog, which may have new partitions.
func (w *pointWriter) sampleLoop(ctx context.Context, trimmed *atomic.Bool) {
	var sampled *metadata.Catalog
	var at time.Time
	for interval := cmp.Or(w.cfg.Points.Interval, defaultPointInterval); clock.Sleep(ctx, pointCheck); {
		previous, cat, age := w.positions.Load(), w.cfg.Store.Catalog(), time.Since(at)
		switch {
		case previous == nil, age < min(interval, minSampleAge):
			continue
		case trimmed.Swap(false) || age >= interval || cat.OutdatesRecoveryPoint(sampled):
			at = time.Now()
			w.positions.Store(new(samplePositions(ctx, &w.cfg, cat, *previous)))
		}
		sampled = cat
	}
}

func (w *pointWriter) writeIfDue(ctx context.Context) error {
	cat := w.cfg.Store.Catalog()
	if w.claims.foreignCount() > 0 { // which has its own alert
		return nil
	}
	if w.positions.Load() == nil {
		if err := w.inheritPositions(ctx); err != nil {
			return fmt.Errorf("read the last recovery point: %w", err)
		}
	}
	positions, abandoned := w.positions.Load(), w.collector.abandonedNames()
	if positions == w.written && slices.Equal(abandoned, w.abandoned) && !cat.OutdatesRecoveryPoint(w.catalog) {
		w.catalog = cat // keeps the next comparison short
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := w.write(ctx, cat, *positions, abandoned); err != nil {
		return fmt.Errorf("write a recovery point: %w", err)
	}
	w.catalog, w.written, w.abandoned = cat, positions, abandoned
	if err := w.prune(ctx); err != nil {
		return fmt.Errorf("delete old recovery points: %w", err)
	}
	return nil
}

// inheritPositions keeps the offsets of partitions that are unavailable to this leader.
func (w *pointWriter) inheritPositions(ctx context.Context) error {
	last, _, err := tier.NewestPoint(ctx, w.bucket, w.cfg.Points.Keys)
	if err != nil && !errors.As(err, new(*tier.PointKeyError)) { // a retired key must not stop all further points
		return err
	}
	w.positions.Store(new(cmp.Or(last, new(tier.Point)).Positions))
	return nil
}

func (w *pointWriter) write(ctx context.Context, cat *metadata.Catalog, positions tier.Positions, abandoned []string) error {
	cfg := w.cfg.Points
	w.time = max(w.time+1, w.cfg.Clock.Now())
	p := tier.Point{
		PointID: tier.PointID{Index: cat.Index(), Time: w.time}, Positions: positions, Abandoned: abandoned,
		Credentials: cfg.Encrypt || cfg.Credentials,
	}
	if p.Credentials {
		p.Catalog = cat.Backup()
	} else {
		p.Catalog, p.Locked = cat.BackupWithoutCredentials()
	}
	var key []byte
	if cfg.Encrypt {
		key = cfg.Keys[0]
	}
	b, err := p.Encode(key)
	if err != nil {
		return err
	}
	if err := objstore.Write(ctx, w.bucket, p.Name(), b); err != nil {
		return err
	}
	if err := objstore.Read(ctx, w.bucket, p.Name(), 0, b); err != nil { // before it displaces an intact one
		return err
	}
	_, err = tier.ParsePoint(b, cfg.Keys)
	return err
}

// prune deletes the oldest points, and those beyond the metadata log. They are from a history that the cluster has lost, as after a
// restore of its volumes, and would outrank all new ones.
func (w *pointWriter) prune(ctx context.Context) error {
	points, err := tier.ListPoints(ctx, w.bucket)
	if err != nil {
		return err
	}
	cat, err := clusterView{w.cfg}.confirmedCatalog(ctx) // after the listing, which may have a point of a newer leader
	if err != nil {
		return err
	}
	var names []string
	kept := 0
	for _, o := range slices.Backward(points) {
		if id, _ := tier.ParsePointName(o.Name); id.Index <= cat.Index() && kept < keptPoints {
			kept++
		} else {
			names = append(names, o.Name)
		}
	}
	return w.bucket.Delete(ctx, names)
}
