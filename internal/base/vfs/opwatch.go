package vfs

import "sync/atomic"

// OpWatch is a file system that counts its running operations.
type OpWatch struct {
	FS

	// Awaited has the reads, and whatever else its users add because requests wait for it.
	Awaited OpCounter
	// Other has the remaining operations. They can take long on a healthy disk, as the flush of a whole segment does.
	Other OpCounter

	files atomic.Uint32
}

// WatchOps wraps a file system.
func WatchOps(fs FS) *OpWatch { return &OpWatch{FS: fs} }

// OpenFile implements FS.
func (w *OpWatch) OpenFile(name string, flag int) (File, error) {
	defer w.Other.Begin(0).End()
	f, err := w.countFile(w.FS.OpenFile(name, flag))
	if err == nil && flag == ReadUncached { // no request waits for such a read, which first writes dirty pages back
		f.(*countedFile).reads = &w.Other
	}
	return f, err
}

// Create implements FS.
func (w *OpWatch) Create(name string) (File, error) {
	defer w.Other.Begin(0).End()
	return w.countFile(w.FS.Create(name))
}

// MkdirAll implements FS.
func (w *OpWatch) MkdirAll(dir string) error {
	defer w.Other.Begin(0).End()
	return w.FS.MkdirAll(dir)
}

// Remove implements FS.
func (w *OpWatch) Remove(name string) error {
	defer w.Other.Begin(0).End()
	return w.FS.Remove(name)
}

// Rename implements FS.
func (w *OpWatch) Rename(oldname, newname string) error {
	defer w.Other.Begin(0).End()
	return w.FS.Rename(oldname, newname)
}

// SyncDir implements FS.
func (w *OpWatch) SyncDir(dir string) error {
	defer w.Other.Begin(0).End()
	return w.FS.SyncDir(dir)
}

// OpenVolume implements FS.
func (w *OpWatch) OpenVolume(dir string) (Volume, error) {
	v, err := w.FS.OpenVolume(dir)
	if err != nil {
		return nil, err
	}
	return &countedVolume{v, w}, nil
}

type countedVolume struct {
	Volume
	watch *OpWatch
}

func (v *countedVolume) Sync() error {
	defer v.watch.Other.Begin(0).End()
	return v.Volume.Sync()
}

// Free implements FS.
func (w *OpWatch) Free(dir string) (free, total uint64, err error) {
	defer w.Other.Begin(0).End()
	return w.FS.Free(dir)
}

// Inodes implements FS.
func (w *OpWatch) Inodes(dir string) (free, total uint64, err error) {
	defer w.Other.Begin(0).End()
	return w.FS.Inodes(dir)
}

func (w *OpWatch) countFile(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return &countedFile{f, w, &w.Awaited, w.files.Add(1)}, nil
}

type countedFile struct {
	File
	watch *OpWatch
	reads *OpCounter
	lane  uint32
}

func (f *countedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.reads.Begin(f.lane).End()
	return f.File.ReadAt(p, off)
}

func (f *countedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.watch.Other.Begin(f.lane).End()
	return f.File.WriteAt(p, off)
}

func (f *countedFile) WritevAt(bufs [][]byte, off int64) (int, error) {
	defer f.watch.Other.Begin(f.lane).End()
	return f.File.WritevAt(bufs, off)
}

func (f *countedFile) Truncate(size int64) error {
	defer f.watch.Other.Begin(f.lane).End()
	return f.File.Truncate(size)
}

func (f *countedFile) Preallocate(off, n int64) error {
	defer f.watch.Other.Begin(f.lane).End()
	return f.File.Preallocate(off, n)
}

func (f *countedFile) Sync() error {
	defer f.watch.Other.Begin(f.lane).End()
	return f.File.Sync()
}

func (f *countedFile) Datasync() error {
	defer f.watch.Other.Begin(f.lane).End()
	return f.File.Datasync()
}
