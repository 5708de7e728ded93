package snapshot

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Names in a group's directory.
const (
	QuarantineName = "damaged" // holds the corrupt files that a snapshot replaces
	RepairName     = "repair"  // holds the bytes fetched for a corrupt range

	incomingPrefix = "incoming-"
	completeName   = incomingPrefix + "complete"
	manifestName   = "manifest"
	manifestMax    = manifestHeader + manifestPiece*maxPieces + 8
)

// Dir is a group's directory. A snapshot replaces its files atomically: the commit point is the renaming of the staging directory to
// incoming-complete/. The remaining steps are idempotent and are repeated after a crash: files that the manifest does not list are
// removed, the downloaded ones are moved up, and the directory is renamed again. Any other incoming-*/ is a leftover.
type Dir struct {
	FS   vfs.FS
	Path string
}

// Staging returns the directory into which the snapshot at an index is downloaded.
func (d Dir) Staging(index uint64) string {
	return filepath.Join(d.Path, incomingPrefix+strconv.FormatUint(index, 10))
}

// prepare creates the staging directory, reusing what an earlier download has left.
func (d Dir) prepare(man *Manifest) error {
	fs, dir := d.FS, d.Staging(man.Index)
	names, err := fs.List(d.Path)
	if err != nil && !vfs.IsNotExist(err) {
		return err
	}
	for _, n := range names {
		if !strings.HasPrefix(n.Name, incomingPrefix) || n.Name == filepath.Base(dir) {
			continue
		}
		old := filepath.Join(d.Path, n.Name)
		if _, err := fs.Stat(dir); vfs.IsNotExist(err) {
			if err := fs.Rename(old, dir); err != nil {
				return err
			}
			continue
		}
		if err := fs.RemoveAll(old); err != nil {
			return err
		}
	}
	if _, err := vfs.MakeDirs(fs, dir); err != nil {
		return err
	}
	// Remove whatever the manifest does not list.
	want := map[string]bool{}
	for i := range man.Pieces {
		want[man.Pieces[i].Name()] = true
	}
	tops, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, top := range tops {
		if !top.Dir {
			if top.Name != segment.CheckpointName(man.Index) {
				if err := fs.Remove(filepath.Join(dir, top.Name)); err != nil {
					return err
				}
			}
			continue
		}
		files, err := fs.List(filepath.Join(dir, top.Name))
		if err != nil {
			return err
		}
		for _, f := range files {
			if name := filepath.Join(top.Name, f.Name); !want[name] {
				if err := fs.Remove(filepath.Join(dir, name)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// Seal adds the manifest to its staging directory and makes the directory durable.
func (d Dir) Seal(man *Manifest) error {
	fs, dir := d.FS, d.Staging(man.Index)
	if err := vfs.ReplaceFile(fs, filepath.Join(dir, manifestName), man.Encode()); err != nil {
		return err
	}
	tops, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, top := range tops {
		if top.Dir {
			if err := fs.SyncDir(filepath.Join(dir, top.Name)); err != nil {
				return err
			}
		}
	}
	return syncDirs(fs, dir, d.Path)
}

// Commit makes a sealed snapshot the content of the directory. The log must be closed, and Recover must follow.
func (d Dir) Commit(index uint64) error {
	if err := d.FS.Rename(d.Staging(index), filepath.Join(d.Path, completeName)); err != nil {
		return err
	}
	return d.FS.SyncDir(d.Path)
}

// Recover completes the installation of a committed snapshot and removes leftovers, which the returned listing may still include.
func (d Dir) Recover() (segment.Dir, error) {
	listed := segment.List(d.FS, d.Path)
	if slices.Contains(listed.Entries, vfs.DirEntry{Name: completeName, Dir: true}) { // first: it has the prefix of the leftovers
		if err := finishInstall(d.FS, d.Path); err != nil {
			return listed, fmt.Errorf("install snapshot: %w", err)
		}
		listed = segment.List(d.FS, d.Path)
	}
	if err := listed.Err; err != nil {
		return listed, fmt.Errorf("list incomplete snapshots: %w", err)
	}
	for _, n := range listed.Entries {
		path := filepath.Join(d.Path, n.Name)
		switch {
		case n.Name == "install" || n.Name == "installed":
			// An earlier release was interrupted while it replaced the files, which are a mix of old and new ones.
			return listed, fmt.Errorf("%w: %s holds a partially installed snapshot", ErrBadCheckpoint, path)
		case strings.HasPrefix(n.Name, incomingPrefix) || n.Name == RepairName:
			if err := d.FS.RemoveAll(path); err != nil {
				return listed, fmt.Errorf("remove incomplete snapshot: %w", err)
			}
		}
	}
	return listed, nil
}

// Quarantine moves all files to QuarantineName, from where a download reuses the intact ones. A crash can leave some of them behind.
func (d Dir) Quarantine() error {
	fs, to := d.FS, filepath.Join(d.Path, QuarantineName)
	names, err := fs.List(d.Path)
	if err == nil {
		err = fs.RemoveAll(to)
	}
	if err == nil {
		err = makeRenameTarget(fs, to)
	}
	for _, n := range names {
		if err == nil && n.Name != QuarantineName {
			err = fs.Rename(filepath.Join(d.Path, n.Name), filepath.Join(to, n.Name))
		}
	}
	if err != nil {
		return err
	}
	return syncDirs(fs, to, d.Path)
}

// makeRenameTarget durably creates a directory in a durable parent. Otherwise a power loss could keep a rename into it but not the
// directory, and the file would be in neither directory.
func makeRenameTarget(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(dir); err != nil {
		return err
	}
	return fs.SyncDir(filepath.Dir(dir))
}

func syncDirs(fs vfs.FS, dirs ...string) error {
	for _, dir := range dirs {
		if err := fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}

func readManifest(fs vfs.FS, path string) (*Manifest, error) {
	b, err := vfs.ReadFile(fs, path, manifestMax)
	if err != nil {
		return nil, err
	}
	if err := nodedir.CheckMagic(path, b, manifestMagic); err != nil {
		return nil, err
	}
	man, err := DecodeManifest(b)
	if err != nil {
		return nil, &nodedir.CorruptError{Path: path, Reason: err.Error()}
	}
	return man, nil
}

// finishInstall makes a directory match the manifest of its committed snapshot, if it has one.
func finishInstall(fs vfs.FS, dir string) error {
	from := filepath.Join(dir, completeName)
	man, err := readManifest(fs, filepath.Join(from, manifestName))
	_, corrupt := errors.AsType[*nodedir.CorruptError](err)
	switch {
	case vfs.IsNotExist(err):
		return nil
	case corrupt, vfs.IsUnreadable(err):
		return fmt.Errorf("%w: %w", ErrBadCheckpoint, err) // the directory may be a mix of old and new files
	case err != nil:
		return err
	}
	names := []string{segment.CheckpointName(man.Index)}
	keep := map[string]bool{names[0]: true, completeName: true, QuarantineName: true}
	for i := range man.Pieces {
		p := &man.Pieces[i]
		// A segment that is not staged is already in place: it was reused, or moved by an interrupted run.
		_, err := fs.Stat(filepath.Join(from, p.Name()))
		if err != nil && !vfs.IsNotExist(err) {
			return err
		}
		names = append(names, p.Name())
		keep[p.Name()] = true
		keep[p.IndexName()] = err != nil // the index of a replaced segment is stale
	}
	// This must be durable before the first file is moved: a second run could no longer tell which indexes are stale.
	if err := removeExcept(fs, dir, keep); err != nil {
		return err
	}
	changed := []string{dir}
	for _, name := range names {
		to := filepath.Join(dir, name)
		if d := filepath.Dir(to); d != changed[len(changed)-1] {
			if err := makeRenameTarget(fs, d); err != nil {
				return err
			}
			changed = append(changed, d)
		}
		if err := fs.Rename(filepath.Join(from, name), to); err != nil && !vfs.IsNotExist(err) {
			return err // a missing file is already in place
		}
	}
	// The moves must be durable before the directory is renamed, after which they are not repeated.
	if err := syncDirs(fs, changed...); err != nil {
		return err
	}
	// Otherwise the next start mistakes the segments that the leader trimmed for lost files.
	if err := segment.MarkStart(fs, dir, man.Pieces[0].Generation, man.Pieces[0].BaseOffset); err != nil {
		return err
	}
	// Rename rather than remove: after a crash, a partly removed snapshot would overwrite newer data.
	if err := fs.Rename(from, filepath.Join(dir, incomingPrefix+"done")); err != nil {
		return err
	}
	return fs.SyncDir(dir)
}

// removeExcept durably removes all files that are not in keep.
func removeExcept(fs vfs.FS, dir string, keep map[string]bool) error {
	tops, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, top := range tops {
		path := filepath.Join(dir, top.Name)
		if keep[top.Name] {
			continue
		}
		if !top.Dir {
			if err := fs.Remove(path); err != nil {
				return err
			}
			continue
		}
		files, err := fs.List(path)
		if err != nil {
			return err
		}
		for _, f := range files {
			if !keep[filepath.Join(top.Name, f.Name)] {
				if err := fs.RemoveAll(filepath.Join(path, f.Name)); err != nil {
					return err
				}
			}
		}
		if err := fs.SyncDir(path); err != nil {
			return err
		}
		_ = fs.Remove(path) // succeeds only if it is empty
	}
	return fs.SyncDir(dir)
}
