package secrets

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

const (
	lockPoll = 10 * time.Millisecond
	// fileLockWait limits the wait for other commands' changes of the file.
	fileLockWait = 30 * time.Second
)

// Lock waits until no other process or goroutine holds the lock of this name, and holds it until the result is closed.
func (s Store) Lock(ctx context.Context, name string) (io.Closer, error) {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("lock the stored tokens: %w", err)
	}
	path := filepath.Join(s.Dir, fmt.Sprintf(".tokens.%.8x.lock", sha256.Sum256([]byte(name))))
	for {
		lock, err := vfs.OS().Lock(path)
		switch {
		case err == nil:
			return lock, nil
		case !errors.As(err, new(*vfs.LockedError)):
			return nil, fmt.Errorf("lock the stored tokens: %w", err)
		case !clock.Sleep(ctx, lockPoll):
			return nil, fmt.Errorf("wait for another command that holds %s: %w", path, ctx.Err())
		}
	}
}

// update changes the file under its lock. Otherwise a command could write back a refresh token that another has just replaced.
func (s Store) update(change func(all map[string]map[string]string)) error {
	ctx, cancel := context.WithTimeout(context.Background(), fileLockWait)
	defer cancel()
	lock, err := s.Lock(ctx, file)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	all, err := s.load()
	if err != nil {
		return err
	}
	change(all)
	return s.save(all)
}
