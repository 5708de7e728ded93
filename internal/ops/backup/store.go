package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/objstore/s3"
)

// archivedSize is listed as the size of an object that must be restored from an archive before it can be read.
const archivedSize = -1

// Store keeps objects under names with slashes. Its methods may be called from any goroutine.
type Store interface {
	// Put stores an object, durably, and as a whole or not at all.
	Put(ctx context.Context, name string, content []byte) error
	// Get reads an object. The error of one that is not there is fs.ErrNotExist.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the size, or archivedSize, of all objects under a name, which may be none. A directory store must exist.
	List(ctx context.Context, below string) (map[string]int64, error)
	// Lock excludes other backups from a directory until the result is closed. In a bucket they cannot interfere: objects are written
	// atomically, and a name always has the same content.
	Lock() (io.Closer, error)
	// String says where the store is.
	String() string
}

// Open finds a store: a directory, or s3://BUCKET/PREFIX.
func Open(target string) (Store, error) {
	if strings.HasPrefix(target, "s3://") {
		return openBucket(target, s3.Options{MaxBackoff: maxS3Backoff})
	}
	if scheme, _, ok := strings.Cut(target, "://"); ok {
		return nil, fmt.Errorf("invalid backup location %s: expected a directory or s3://BUCKET/PREFIX, not %s://", target, scheme)
	}
	if rest, ok := strings.CutPrefix(target, "s3:"); ok {
		return nil, fmt.Errorf("invalid backup location %s: for a bucket, use s3://%s", target, strings.TrimLeft(rest, "/"))
	}
	if strings.TrimSpace(target) == "" {
		return nil, errors.New("the backup location is empty: expected a directory or s3://BUCKET/PREFIX")
	}
	return Directory(vfs.OS(), target), nil
}

// Directory is a store in a directory, which is created with the first object.
func Directory(files vfs.FS, root string) Store { return &directory{files: files, root: root} }

type directory struct {
	files  vfs.FS
	root   string
	gently bool // the disk may be that of a server, which is not to wait for it
}

// gently returns the same store for background work, whose writes should not delay other processes.
func gently(s Store) Store {
	if d, ok := s.(*directory); ok {
		return &directory{files: d.files, root: d.root, gently: true}
	}
	return s
}

func (d *directory) String() string { return d.root }

func (d *directory) Put(_ context.Context, name string, content []byte) error {
	file := filepath.Join(d.root, filepath.FromSlash(name))
	err := d.make(filepath.Dir(file))
	switch {
	case err != nil:
	case d.gently:
		err = vfs.ReplaceFilePaced(d.files, file, content)
	default:
		err = vfs.ReplaceFile(d.files, file, content)
	}
	if vfs.IsDiskFull(err) {
		return fmt.Errorf("not enough free space for a backup in %s: %w", d.root, err)
	}
	return err
}

func (d *directory) make(dir string) error {
	changed, err := vfs.MakeDirs(d.files, dir)
	for _, parent := range changed {
		if err == nil {
			err = d.files.SyncDir(parent)
		}
	}
	return err
}

func (d *directory) Lock() (io.Closer, error) {
	if err := d.make(d.root); err != nil {
		return nil, err
	}
	lock, err := d.files.Lock(filepath.Join(d.root, "lock"))
	var locked *vfs.LockedError
	switch {
	case errors.As(err, &locked):
		return nil, fmt.Errorf("another backup is in progress in %s: wait until it finishes", d.root)
	case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.ENOLCK): // on Windows, and on some network file systems
		return io.NopCloser(nil), nil
	}
	return lock, err
}

func (d *directory) Get(_ context.Context, name string) ([]byte, error) {
	return vfs.ReadFile(d.files, filepath.Join(d.root, filepath.FromSlash(name)), math.MaxInt64)
}

func (d *directory) List(_ context.Context, below string) (map[string]int64, error) {
	if _, err := d.files.Stat(d.root); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("directory %s does not exist", d.root)
	}
	sizes := map[string]int64{}
	return sizes, d.list(below, sizes)
}

func (d *directory) list(below string, sizes map[string]int64) error {
	entries, err := d.files.List(filepath.Join(d.root, filepath.FromSlash(below)))
	if err != nil {
		return ignoreMissing(err)
	}
	for _, e := range entries {
		name := path.Join(below, e.Name)
		if e.Dir {
			err = d.list(name, sizes)
		} else {
			var info vfs.FileInfo
			if info, err = d.files.Stat(filepath.Join(d.root, filepath.FromSlash(name))); err == nil {
				sizes[name] = info.Size
			}
			err = ignoreMissing(err) // it was on its way, and has its name now
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
