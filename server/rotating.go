package server

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// rotationStamp is the time in the name of a rotated file. Such names sort by age.
const rotationStamp = "20060102T150405.000000000"

// rotating is a log file. A write that would make it too large first renames it, from name.ext to name-TIME.ext. Rotated files are deleted
// by age and by the total size.
type rotating struct {
	path      string
	maxFile   int64         // 0 = no rotation
	maxTotal  int64         // 0 = no limit
	retention time.Duration // 0 = no limit

	mu     sync.Mutex
	f      *os.File // nil = closed, or it could not be opened after a rotation
	size   int64
	closed bool
}

func openRotating(path string, maxFile, maxTotal int64, retention time.Duration) (*rotating, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return nil, err
	}
	r := &rotating{path: path, maxFile: maxFile, maxTotal: maxTotal, retention: retention}
	return r, r.open()
}

func (r *rotating) open() error {
	f, err := os.OpenFile(r.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640)
	if err != nil {
		return err
	}
	st, err := f.Stat()
	if err != nil {
		_ = f.Close()
		return err
	}
	if r.f, r.size = f, st.Size(); !st.Mode().IsRegular() || linksToDescriptor(r.path) {
		r.maxFile = 0 // a device or a pipe, such as /dev/stdout, must keep its name
	}
	r.prune()
	return nil
}

// linksToDescriptor reports whether a path is /dev/stdout or the like, or a link to it. Redirected output is a regular file.
func linksToDescriptor(path string) bool {
	target, _ := os.Readlink(path) // empty if it is no link
	return slices.ContainsFunc([]string{"/dev/std", "/dev/fd/", "/proc/"}, func(prefix string) bool {
		return strings.HasPrefix(path, prefix) || strings.HasPrefix(target, prefix)
	})
}

// Write appends p, or nothing if it fails.
func (r *rotating) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return 0, fs.ErrClosed
	}
	if r.f != nil && r.maxFile > 0 && r.size > 0 && r.size+int64(len(p)) > r.maxFile {
		r.rotate()
	}
	if r.f == nil {
		if err := r.open(); err != nil {
			return 0, err
		}
	}
	n, err := r.f.Write(p)
	if err != nil {
		return 0, errors.Join(err, r.removeLast(n))
	}
	r.size += int64(n)
	return n, nil
}

// removeLast removes a partial line, which the next one would continue.
func (r *rotating) removeLast(n int) error {
	st, err := r.f.Stat()
	if n == 0 || err != nil {
		return err
	}
	return r.f.Truncate(st.Size() - int64(n))
}

func (r *rotating) rotate() {
	_ = r.f.Close()
	r.f = nil
	before, after := rotatedAffixes(r.path)
	_ = os.Rename(r.path, before+time.Now().UTC().Format(rotationStamp)+after) // on failure the file keeps growing
}

// rotatedAffixes returns what precedes and follows the time in the paths of a file's rotated predecessors.
func rotatedAffixes(path string) (before, after string) {
	after = filepath.Ext(path)
	return strings.TrimSuffix(path, after) + "-", after
}

// isRotatedName reports whether other is a path that the rotation of path produces.
func isRotatedName(path, other string) bool {
	before, after := rotatedAffixes(path)
	rest, hasPrefix := strings.CutPrefix(other, before)
	stamp, hasSuffix := strings.CutSuffix(rest, after)
	_, err := time.Parse(rotationStamp, stamp)
	return hasPrefix && hasSuffix && err == nil
}

// rotated lists the paths of the rotated files, oldest first.
func (r *rotating) rotated() (paths []string, _ error) {
	dir := filepath.Dir(r.path)
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); isRotatedName(r.path, path) {
			paths = append(paths, path)
		}
	}
	return paths, err
}

// prune deletes the rotated files that are too old, and the oldest ones beyond the total size.
func (r *rotating) prune() {
	paths, _ := r.rotated() // what cannot be listed is kept
	total := r.size
	for i := len(paths) - 1; i >= 0; i-- {
		st, err := os.Stat(paths[i])
		if err != nil {
			continue
		}
		total += st.Size()
		if r.maxTotal > 0 && total > r.maxTotal || r.retention > 0 && time.Since(st.ModTime()) > r.retention {
			_ = os.Remove(paths[i])
		}
	}
}

// Close closes the file, after which writes fail.
func (r *rotating) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.f
	if r.f, r.closed = nil, true; f == nil {
		return nil
	}
	return f.Close()
}
