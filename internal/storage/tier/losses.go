package tier

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/objstore"
)

// maxLosses bounds the lost objects that await their report. Further ones are dropped, and reported by their next read.
const maxLosses = 1024

// IsLost reports whether an error means that an object is missing, corrupt or archived. Any other says nothing about the object.
func IsLost(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(truncationAsCorruption(err), ErrCorrupt) || errors.Is(err, objstore.ErrArchived)
}

// Losses is the set of lost objects that this node's reads have met since the last Take. It is safe for concurrent use.
type Losses struct {
	added chan struct{}

	mu    sync.Mutex
	names map[Name]struct{}
}

// Losses returns the bucket's set.
func (b *Bucket) Losses() *Losses { return &b.losses }

// Add does not block.
func (l *Losses) Add(name Name) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.names) < maxLosses {
		l.names[name] = struct{}{}
	}
	task.Signal(l.added)
}

// Take waits for an Add or the end of ctx, and empties the set.
func (l *Losses) Take(ctx context.Context) []Name {
	select {
	case <-l.added:
	case <-ctx.Done():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	defer clear(l.names)
	return slices.Collect(maps.Keys(l.names))
}
