package objstore

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	uploadsDir     = ".uploads"     // holds files until they are complete
	abandonedAfter = 24 * time.Hour // without a write to such a file
	copyBytes      = 1 << 20        // copied between two checks of the context
	renameAttempts = 10

	dirMode, fileMode = 0o750, 0o600
)

// Directory returns a store that keeps each object as a file under root. Several processes may share it. The directory must exist: it
// is never created, because it may be on a volume that is not mounted. A request that hangs in the file system returns when
// its context ends, and may still read its content or take effect afterwards.
func Directory(root string) Store { return newInterruptible(directory(root)) }

type directory string

func (d directory) String() string { return string(d) }

func (d directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

// checkRequest fails if the context has ended, a name is invalid or the root is missing. Its error never matches fs.ErrNotExist.
func (d directory) checkRequest(ctx context.Context, names ...string) error {
	for _, name := range names {
		if !fs.ValidPath(name) || name == "." {
			return fmt.Errorf("invalid object name %q", name)
		}
	}
	info, err := os.Stat(string(d))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("directory %s does not exist", d)
	case err == nil && !info.IsDir():
		return fmt.Errorf("%s is not a directory", d)
	}
	return cmp.Or(err, ctx.Err())
}

func (d directory) Put(ctx context.Context, name string, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	if err := d.checkRequest(ctx, name); err != nil {
		return err
	}
	if err := os.Mkdir(d.path(uploadsDir), dirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	d.removeAbandonedUploads()
	f, err := os.OpenFile(d.path(uploadsDir+"/"+rand.Text()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return err
	}
	if err = cmp.Or(writeVerified(ctx, f, content, size, sum), f.Close()); err == nil {
		err = d.publish(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // otherwise it is removed as abandoned
		return fmt.Errorf("write %s: %w", d.path(name), err)
	}
	return nil
}

// writeVerified copies content to f, and flushes it if it has the given MD5.
func writeVerified(ctx context.Context, f *os.File, content io.ReaderAt, size int64, sum [md5.Size]byte) error {
	hash, source, buffer := md5.New(), io.NewSectionReader(content, 0, size), make([]byte, min(size, copyBytes))
	for left := size; left > 0; left -= copyBytes {
		chunk := buffer[:min(left, copyBytes)]
		if _, err := io.ReadFull(source, chunk); err != nil || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		hash.Write(chunk)
		if _, err := f.Write(chunk); err != nil {
			return err
		}
	}
	if [md5.Size]byte(hash.Sum(nil)) != sum {
		return errors.New("the content does not match its MD5")
	}
	return f.Sync()
}

// publish gives a complete file its name. It flushes all parents, because another process may have created one and not yet flushed it.
func (d directory) publish(file, name string) (err error) {
	for range renameAttempts { // a concurrent Delete may remove a parent while it is empty
		if err = os.MkdirAll(d.path(path.Dir(name)), dirMode); err == nil {
			err = os.Rename(file, d.path(name))
		}
		if err == nil {
			break
		}
	}
	for err == nil && name != "." {
		name = path.Dir(name)
		err = flushDir(d.path(name))
	}
	return err
}

func flushDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close())
}

// removeAbandonedUploads deletes what killed processes have left. Errors are ignored, since the next Put tries again.
func (d directory) removeAbandonedUploads() {
	entries, _ := os.ReadDir(d.path(uploadsDir))
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(d.path(uploadsDir + "/" + e.Name()))
		}
	}
}

func (d directory) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if err := d.checkRequest(ctx, name); err != nil {
		return nil, err
	}
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	if length == ToEnd {
		return f, nil
	}
	info, err := f.Stat()
	if err == nil && offset+length > info.Size() {
		err = fmt.Errorf("%s has %d bytes, expected at least %d: %w", f.Name(), info.Size(), offset+length, io.ErrUnexpectedEOF)
	}
	if err != nil {
		_ = f.Close() // nothing was written
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, offset, length), f}, nil
}

func (d directory) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) { d.walk(ctx, prefix, yield) }
}

// walk yields the objects under a prefix, and reports whether the listing continues.
func (d directory) walk(ctx context.Context, prefix string, yield func(Object, error) bool) bool {
	children, err := d.children(ctx, prefix)
	if err != nil {
		yield(Object{}, err)
		return false
	}
	for _, child := range children {
		if strings.HasSuffix(child.Name, "/") {
			if !d.walk(ctx, child.Name, yield) {
				return false
			}
		} else if !yield(child, nil) {
			return false
		}
	}
	return true
}

// children returns the sorted entries of one directory. The name of a subdirectory ends with a slash.
func (d directory) children(ctx context.Context, prefix string) ([]Object, error) {
	if err := d.checkRequest(ctx); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(d.path(prefix))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var children []Object
	for _, e := range entries {
		name := prefix + e.Name()
		switch info, err := e.Info(); {
		case name == uploadsDir, errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case e.IsDir():
			children = append(children, Object{Name: name + "/"})
		default:
			children = append(children, Object{Name: name, Size: info.Size()})
		}
	}
	slices.SortFunc(children, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return children, nil
}

// Delete also removes the directories that become empty. It flushes nothing, so an object can reappear after a power loss.
func (d directory) Delete(ctx context.Context, names []string) error {
	if err := d.checkRequest(ctx, names...); err != nil {
		return err
	}
	for _, name := range names {
		if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for dir := path.Dir(name); dir != "." && removeEmptyDir(d.path(dir)); {
			dir = path.Dir(dir)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// removeEmptyDir does not use os.Remove, which would unlink a symbolic link to a directory that has objects.
func removeEmptyDir(dir string) bool { return syscall.Rmdir(dir) == nil }
