package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// Errors of reads below a partition's local start. Their status is 4011: an empty result would pass for the end of the partition, and 58
// would make Iggy's clients leave the node.
var (
	// ErrLoading means that the read holds nothing, and is to be repeated once its messages have arrived: see AwaitLoads.
	ErrLoading = fmt.Errorf("the messages are being loaded from the object store: %w", wire.ErrCannotReadMessage)
	// ErrStoreUnavailable means that the object store has failed or is too slow.
	ErrStoreUnavailable = fmt.Errorf("the object store is unavailable: %w", wire.ErrCannotReadMessage)
	// ErrObjectLost means that the object with the messages is missing or corrupt.
	ErrObjectLost = fmt.Errorf("a tiered object is missing or corrupt: %w", wire.ErrCannotReadMessage)
)

const (
	defaultTierRequests    = 32
	defaultTierReadTimeout = 10 * time.Second
	// The bounds of LoadPause. The upper one is below tier.FailureTime, so that a waiting read learns of a failure.
	minLoadPause = 5 * time.Millisecond
	maxLoadPause = 250 * time.Millisecond
)

// newTierCache returns nil on a node without an object store.
func (s *Store) newTierCache() *tier.Cache {
	if s.Bucket() == nil {
		return nil
	}
	return tier.NewCache(tier.CacheConfig{
		Store: s.Bucket(), Memory: &s.cfg.Memory[memory.Remote], Requests: cmp.Or(s.cfg.Tier.Requests, defaultTierRequests),
		Timeout: s.TierReadTimeout(), Logger: s.cfg.Logger, Lost: s.Bucket().Losses().Add,
		Loaded: func(id group.ID) {
			if part := s.lookup(id); part != nil {
				part.notifyWatcher()
			}
		},
	})
}

// TierCacheStats returns the counters of the cache of tiered storage.
func (s *Store) TierCacheStats() tier.CacheStats { return s.tierCache.Stats() }

// TierReadTimeout returns how long a request may wait for the object store.
func (s *Store) TierReadTimeout() time.Duration {
	return cmp.Or(s.cfg.Tier.ReadTimeout, defaultTierReadTimeout)
}

// remoteError translates an error of tier.Log. It returns nil for any other.
func remoteError(err error) error {
	if pending, ok := errors.AsType[*tier.Pending](err); ok {
		return errors.Join(ErrLoading, pending)
	}
	switch failure, ok := errors.AsType[*tier.LoadError](err); {
	case !ok:
		return nil
	case failure.Lost():
		return ErrObjectLost
	}
	return ErrStoreUnavailable
}

// LoadPause returns the pause before the next attempt of a read that is not notified of its load, and has waited for some time.
func LoadPause(waited time.Duration) time.Duration {
	return min(max(waited/8, minLoadPause), maxLoadPause)
}

// AwaitLoads calls read until it returns anything but ErrLoading. After limit, or when ctx ends, it fails with ErrStoreUnavailable. The
// caller must hold no lock, turn or reservation.
func AwaitLoads(ctx context.Context, limit time.Duration, read func() error) error {
	err := read()
	if !errors.Is(err, ErrLoading) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for began := time.Now(); errors.Is(err, ErrLoading); err = read() {
		if pending, local := errors.AsType[*tier.Pending](err); local {
			select {
			case <-pending.Done():
			case <-ctx.Done():
			}
		} else {
			clock.Sleep(ctx, LoadPause(time.Since(began)))
		}
		if ctx.Err() != nil {
			return ErrStoreUnavailable
		}
	}
	return err
}

// AwaitBackupLoads is AwaitLoads for a backup or a restore. An unavailable store is status 58, since a backup records 4011 as a gap.
func AwaitBackupLoads(ctx context.Context, read func() error) error {
	err := AwaitLoads(ctx, ReadWait, read)
	if errors.Is(err, ErrStoreUnavailable) {
		return wire.ErrTransientNotAccepted
	}
	return err
}
