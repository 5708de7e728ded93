package server

import (
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// reloadRetry is the pause after a failed load of files that look unchanged. The cause, such as their owner or mode, may have been fixed.
const reloadRetry = time.Second

// reloader holds certificates that are loaded again when their files change. Every handshake checks the files, which takes a thousandth of
// its time, so no signal is needed.
type reloader[T any] struct {
	key   string // in the configuration
	files []string
	load  func() (T, error)
	log   *slog.Logger
	// checks protect a working value from its replacement. Set them before the first use.
	checks []func(next, current T) error
	value  atomic.Pointer[T] // changes only while mu is held

	mu    sync.Mutex
	seen  []fileVersion // at the last attempt to load, successful or not
	err   error         // of the last attempt
	retry time.Time     // of a failed attempt
}

// fileVersion identifies one version of a file's content.
type fileVersion struct {
	changed time.Time
	size    int64
}

func newReloader[T any](log *slog.Logger, key string, load func() (T, error), files ...string) (r *reloader[T], err error) {
	r = &reloader[T]{key: key, files: files, load: load, log: log}
	r.seen = r.statFiles() // before the load: a write in between is then seen as another version
	value, err := load()
	r.value.Store(&value)
	return r, err
}

// require adds a check that a new value must pass if the current one does.
func (r *reloader[T]) require(check func(T) error) {
	r.checks = append(r.checks, func(next, current T) error {
		if err := check(next); err != nil && check(current) == nil {
			return err
		}
		return nil
	})
}

// inUse returns the value without a lock, and without looking at the files.
func (r *reloader[T]) inUse() T { return *r.value.Load() }

func (r *reloader[T]) statFiles() []fileVersion {
	versions := make([]fileVersion, len(r.files))
	for i, name := range r.files {
		if st, err := os.Stat(name); err == nil {
			versions[i] = fileVersion{st.ModTime(), st.Size()}
		}
	}
	return versions
}

// current returns the newest value that could be loaded.
func (r *reloader[T]) current() T {
	value, _ := r.refresh() // the error is logged
	return value
}

// refresh is like current, and also returns why the files' content is not in use.
func (r *reloader[T]) refresh() (T, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	versions := r.statFiles()
	changed := !slices.Equal(versions, r.seen)
	if !changed && (r.err == nil || time.Now().Before(r.retry)) {
		return r.inUse(), r.err
	}
	r.seen, r.retry = versions, time.Now().Add(reloadRetry)
	if r.err = r.replaceValue(); r.err == nil {
		r.log.Info("certificate reloaded", "key", r.key, "file", r.files[0])
	} else if changed {
		r.log.Warn("cannot reload the certificate; the previous one stays in use", "key", r.key, "error", r.err)
	}
	return r.inUse(), r.err
}

// replaceValue requires r.mu to be held.
func (r *reloader[T]) replaceValue() error {
	value, err := r.load()
	if err != nil {
		return err
	}
	for _, check := range r.checks {
		if err := check(value, r.inUse()); err != nil {
			return err
		}
	}
	r.value.Store(&value)
	return nil
}
