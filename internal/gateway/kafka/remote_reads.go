package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// remoteErrorDelay bounds the rest of a long poll once a partition has failed to load. Answering at once would make the consumer spin,
// and after tier.FailureTime the last round would find a new load instead of the error.
const remoteErrorDelay = tier.FailureTime / 2

func isRemoteFailure(err error) bool {
	return errors.Is(err, store.ErrStoreUnavailable) || errors.Is(err, store.ErrObjectLost)
}

// remoteLookups holds the partitions of a request that wait for the object store, so that their loads overlap. Each lookup writes its own
// entry of the response, also when it fails with store.ErrLoading.
type remoteLookups []func() error

// start makes the first attempt of a lookup.
func (l *remoteLookups) start(lookup func() error) {
	if errors.Is(lookup(), store.ErrLoading) {
		*l = append(*l, lookup)
	}
}

// finish repeats the lookups until none is loading, or ctx ends.
func (l *remoteLookups) finish(ctx context.Context, limit time.Duration) {
	_ = store.AwaitLoads(ctx, limit, func() error {
		if *l = slices.DeleteFunc(*l, func(lookup func() error) bool { return !errors.Is(lookup(), store.ErrLoading) }); len(*l) > 0 {
			return store.ErrLoading
		}
		return nil
	})
}
