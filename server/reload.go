package server

import (
	"log/slog"
	"os"
	"slices"
	"sync"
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
	// checks protect a working value: a new one must pass each check that the current one passes. Set them before the first use.
	checks []func(T) error

	mu    sync.Mutex
	seen  []fileVersion // at the last attempt to load, successful or not
	value T
	err   error     // of the last attempt
	retry time.Time // of a failed attempt
}

// fileVersion identifies one version of a file's content.
type fileVersion struct {
	changed time.Time
	size    int64
}

func newReloader[T any](log *slog.Logger, key string, load func() (T, error), files ...string) (r *reloader[T], err error) {
	r = &reloader[T]{key: key, files: files, load: load, log: log}
	r.seen = r.statFiles() // before the load: a write in between is then seen as another version
	r.value, err = load()
	return r, err
}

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
		return r.value, r.err
	}
	r.seen, r.retry = versions, time.Now().Add(reloadRetry)
	if r.err = r.replaceValue(); r.err == nil {
		r.log.Info("certificate reloaded", "key", r.key, "file", r.files[0])
	} else if changed {
		r.log.Warn("cannot reload the certificate; the previous one stays in use", "key", r.key, "error", r.err)
	}
	return r.value, r.err
}

// replaceValue requires r.mu to be held.
func (r *reloader[T]) replaceValue() error {
	value, err := r.load()
	if err != nil {
		return err
	}
	for _, check := range r.checks {
		if err := check(value); err != nil && check(r.value) == nil {
			return err
		}
	}
	r.value = value
	return nil
}
