package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ErrNoObjectStore means that a backup has a tiered topic, and the cluster has no usable object store.
var ErrNoObjectStore = errors.New("the backup has tiered topics, but the cluster cannot use tiered storage")

// SkipTiering makes Restore drop the settings of tiered storage, so that all messages stay on local disks.
func SkipTiering(m *Manifest) { m.skipTiering = true }

// checkTiering refuses tiered topics for a cluster without a store, before anything is restored.
func (r *restoring) checkTiering(ctx context.Context, cat *metadata.Catalog) error {
	if r.m.skipTiering || !slices.ContainsFunc(slices.Collect(cat.Topics()), (*metadata.Topic).Tiered) {
		return nil
	}
	return requireObjectStore(ctx, r.client)
}

func requireObjectStore(ctx context.Context, c *client.Client) error {
	err := untilAgreed(ctx, func() error {
		store, err := c.ObjectStore(ctx)
		if err == nil && store.Location == "" {
			return fmt.Errorf("%w: tiered.location is not set", ErrNoObjectStore)
		}
		return err
	})
	if errors.Is(err, wire.ErrUnauthorized) { // a restore does not require read_servers; the server checks each topic
		return nil
	}
	return err
}

// explainTopicRefusal asks why a tiered topic was refused, since the reply has only an error code.
func explainTopicRefusal(ctx context.Context, c *client.Client, t *metadata.Topic, refusal error) error {
	if !errors.Is(refusal, wire.ErrInvalidOptionValue) || !t.Tiered() {
		return refusal
	}
	switch store, err := c.ObjectStore(ctx); {
	case err != nil:
		return fmt.Errorf("%w: the metadata leader's log has the cause", ErrNoObjectStore)
	case store.Error != "":
		return fmt.Errorf("%w: %s", ErrNoObjectStore, store.Error)
	}
	return refusal
}
