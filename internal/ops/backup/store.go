package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/objstore/s3"
)

// archivedSize is listed as the size of an object that must be restored from an archive before it can be read.
const archivedSize = -1

// Store keeps objects under names with slashes. Its methods may be called from any goroutine.
type Store interface {
	// Put stores an object, durably, and as a whole or not at all. See isLocked for a bucket that refuses to replace it.
	Put(ctx context.Context, name string, content []byte) error
	// Get reads an object. The error of one that is not there is fs.ErrNotExist.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the size, or archivedSize, of all objects under a name, which may be none. A directory store must exist.
	List(ctx context.Context, below string) (map[string]int64, error)
	// Walk visits the objects that List would return, without holding them in memory, until visit fails. That may delete visited objects.
	Walk(ctx context.Context, below string, visit func(objstore.Object) error) error
	// Stat describes an object. A directory store reports only the time and age. The error of an unreadable object is fs.ErrPermission.
	Stat(ctx context.Context, name string) (s3.ObjectInfo, error)
	// Rename durably moves an object within its directory. If it is interrupted, the object may have neither name.
	Rename(ctx context.Context, from, to string) error
	// Delete durably deletes objects, and ignores those that do not exist.
	Delete(ctx context.Context, names []string) error
	// Lock excludes other backups and prunes until the result is closed. The result is noLock if the store cannot do that. On some
	// network file systems it excludes no other host, so backups and prunes must be safe without it.
	Lock() (io.Closer, error)
	// String says where the store is.
	String() string
}

var noLock io.Closer = io.NopCloser(nil)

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

func (d *directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d *directory) Put(_ context.Context, name string, content []byte) error {
	file := d.path(name)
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
		return nil, fmt.Errorf("another backup is in progress in %s, or a prune: wait until it finishes", d.root)
	case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.ENOLCK): // on Windows, and on some network file systems
		return noLock, nil
	}
	return lock, err
}

func (d *directory) Get(_ context.Context, name string) ([]byte, error) {
	return vfs.ReadFile(d.files, d.path(name), math.MaxInt64)
}

func (d *directory) List(ctx context.Context, below string) (map[string]int64, error) {
	return listSizes(ctx, d, below)
}

// listSizes implements [Store.List] with [Store.Walk].
func listSizes(ctx context.Context, s Store, below string) (map[string]int64, error) {
	sizes := map[string]int64{}
	err := s.Walk(ctx, below, func(o objstore.Object) error {
		sizes[o.Name] = o.Size
		if o.Archived {
			sizes[o.Name] = archivedSize
		}
		return nil
	})
	return sizes, err
}

func (d *directory) Walk(_ context.Context, below string, visit func(objstore.Object) error) error {
	if _, err := d.files.Stat(d.root); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("directory %s does not exist", d.root)
	}
	return d.walk(below, visit)
}

func (d *directory) walk(below string, visit func(objstore.Object) error) error {
	entries, err := d.files.List(d.path(below))
	if err != nil {
		return ignoreMissing(err)
	}
	for _, e := range entries {
		name := path.Join(below, e.Name)
		if e.Dir {
			err = d.walk(name, visit)
		} else {
			err = d.visitFile(name, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *directory) visitFile(name string, visit func(objstore.Object) error) error {
	info, err := d.files.Stat(d.path(name))
	if err != nil {
		return ignoreMissing(err) // it was a temporary file, and has been renamed
	}
	return visit(objstore.Object{Name: name, Size: info.Size})
}

func (d *directory) Stat(_ context.Context, name string) (s3.ObjectInfo, error) {
	f, err := d.files.OpenFile(d.path(name), os.O_RDONLY)
	if err != nil {
		return s3.ObjectInfo{}, err
	}
	_ = f.Close() // it was only opened
	// Package vfs has no times, so that of a simulated file is unknown.
	info, err := os.Stat(d.path(name))
	if err != nil {
		return s3.ObjectInfo{}, ignoreMissing(err)
	}
	return s3.ObjectInfo{Modified: info.ModTime(), Age: time.Since(info.ModTime())}, nil
}

// Rename needs no free space, so that a full disk can be pruned.
func (d *directory) Rename(_ context.Context, from, to string) error {
	if err := d.files.Rename(d.path(from), d.path(to)); err != nil {
		return err
	}
	return d.files.SyncDir(filepath.Dir(d.path(to)))
}

// Delete also removes the directories of partitions that become empty.
func (d *directory) Delete(ctx context.Context, names []string) error {
	parents := map[string]bool{}
	for _, name := range names {
		if err := cmp.Or(ctx.Err(), ignoreMissing(d.files.Remove(d.path(name)))); err != nil {
			return err
		}
		parents[path.Dir(name)] = true
	}
	for _, parent := range slices.Sorted(maps.Keys(parents)) {
		if err := ignoreMissing(d.files.SyncDir(d.path(parent))); err != nil {
			return err
		}
		if path.Dir(path.Dir(parent)) == objects {
			_ = d.files.Remove(d.path(parent)) // it fails unless the directory is empty
		}
	}
	return nil
}

// isLocked reports whether a bucket has refused to replace or delete an object before the end of its lock.
func isLocked(err error) bool { return errors.As(err, new(*s3.LockedError)) }

// putOnce stores an object whose name never has another content. It accepts a locked object with that content, which a repeated
// request meets if the reply to the first was lost.
func putOnce(ctx context.Context, s Store, name string, content []byte) error {
	err := s.Put(ctx, name, content)
	if !isLocked(err) {
		return err
	}
	stored, readErr := s.Get(ctx, name)
	if readErr == nil && bytes.Equal(stored, content) {
		return nil
	}
	return err
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
