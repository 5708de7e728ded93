package vfs

import (
	"sync"
	"time"
)

// FlushWatch is a file system that knows how long its flushes have been running. A device that stops responding shows first as a flush
// that does not return, because writes still go to the page cache.
type FlushWatch struct {
	FS

	mu      sync.Mutex
	next    uint64
	running map[uint64]time.Time // start times
}

// WatchFlushes wraps a file system.
func WatchFlushes(fs FS) *FlushWatch { return &FlushWatch{FS: fs, running: map[uint64]time.Time{}} }

// Longest returns how long the oldest running flush has taken so far; 0 = none is running.
func (w *FlushWatch) Longest() (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, start := range w.running {
		longest = max(longest, time.Since(start))
	}
	return longest
}

func (w *FlushWatch) track(flush func() error) error {
	w.mu.Lock()
	id := w.next
	w.next++
	w.running[id] = time.Now()
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.running, id)
	}()
	return flush()
}

// OpenFile implements FS.
func (w *FlushWatch) OpenFile(name string, flag int) (File, error) {
	return w.watchFile(w.FS.OpenFile(name, flag))
}

// Create implements FS.
func (w *FlushWatch) Create(name string) (File, error) { return w.watchFile(w.FS.Create(name)) }

// SyncDir implements FS.
func (w *FlushWatch) SyncDir(dir string) error {
	return w.track(func() error { return w.FS.SyncDir(dir) })
}

// OpenVolume implements FS.
func (w *FlushWatch) OpenVolume(dir string) (Volume, error) {
	v, err := w.FS.OpenVolume(dir)
	if err != nil {
		return nil, err
	}
	return &watchedVolume{v, w}, nil
}

func (w *FlushWatch) watchFile(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return &watchedFile{f, w}, nil
}

type watchedFile struct {
	File
	watch *FlushWatch
}

func (f *watchedFile) Sync() error     { return f.watch.track(f.File.Sync) }
func (f *watchedFile) Datasync() error { return f.watch.track(f.File.Datasync) }

type watchedVolume struct {
	Volume
	watch *FlushWatch
}

func (v *watchedVolume) Sync() error { return v.watch.track(v.Volume.Sync) }
