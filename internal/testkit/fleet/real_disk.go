package fleet

import "github.com/whippetmq/whippet/internal/base/vfs"

// ModestDisk makes a node on the real file system cheap, and independent of what other processes write. It reports a size of at most
// 16 MiB, because the ballast file is an eighth of that, and it skips flushes. Tests of power failures use a [vfs.Mem].
type ModestDisk struct{ vfs.FS }

func (d ModestDisk) Free(dir string) (free, total uint64, err error) {
	free, total, err = d.FS.Free(dir)
	return free, min(total, 16<<20), err
}

func (d ModestDisk) Create(name string) (vfs.File, error) { return withoutFlushes(d.FS.Create(name)) }

func (d ModestDisk) OpenFile(name string, flag int) (vfs.File, error) {
	return withoutFlushes(d.FS.OpenFile(name, flag))
}

func (ModestDisk) SyncDir(string) error { return nil }

func (d ModestDisk) OpenVolume(dir string) (vfs.Volume, error) {
	v, err := d.FS.OpenVolume(dir)
	if err != nil {
		return nil, err
	}
	return unflushedVolume{v}, nil
}

type unflushedVolume struct{ vfs.Volume }

func (unflushedVolume) Sync() error { return nil }

type unflushedFile struct{ vfs.File }

func withoutFlushes(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unflushedFile{f}, nil
}

func (unflushedFile) Sync() error     { return nil }
func (unflushedFile) Datasync() error { return nil }

// WithFS replaces the node's file system.
func WithFS(fs vfs.FS) Option { return func(o *Setup) { o.FS = fs } }
