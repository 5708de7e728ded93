package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ErrNoObjectStore means that a backup has a tiered topic, and the cluster has no usable object store.
var ErrNoObjectStore = errors.New("the backup has tiered topics, but the cluster cannot use tiered storage")

// SkipTiering makes Restore drop the settings of tiered storage, so that all messages stay on local disks.
func SkipTiering(m *Manifest) { m.skipTiering = true }

// requireObjectStore refuses tiered topics for a cluster without a store, before anything is restored.
func (r *restoring) requireObjectStore(ctx context.Context, cat *metadata.Catalog) error {
	tiered := false
	for t := range cat.Topics() {
		tiered = tiered || t.Tiered()
	}
	if !tiered || r.m.skipTiering {
		return nil
	}
	err := untilAgreed(ctx, func() error {
		store, err := r.client.ObjectStore(ctx)
		if err == nil && store.Location == "" {
			return fmt.Errorf("%w: tiered.location is not set", ErrNoObjectStore)
		}
		return err
	})
	switch {
	case errors.Is(err, wire.ErrUnauthorized): // a restore does not require read_servers; the server checks each topic
		return nil
	case errors.Is(err, wire.ErrFeatureUnavailable), errors.Is(err, wire.ErrInvalidCommand):
		return fmt.Errorf("%w: it %s", ErrNoObjectStore, metadata.NeedsUpgrade)
	}
	return err
}

// explainStoreRefusal asks why a tiered topic was refused, since the reply has only an error code.
func (r *restoring) explainStoreRefusal(ctx context.Context, refusal error) error {
	switch store, err := r.client.ObjectStore(ctx); {
	case err != nil:
		return fmt.Errorf("%w: the metadata leader's log has the cause", ErrNoObjectStore)
	case store.Error != "":
		return fmt.Errorf("%w: %s", ErrNoObjectStore, store.Error)
	}
	return refusal
}
