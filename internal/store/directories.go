package store

import (
	"fmt"
	"path"
	"strings"

	"github.com/whippetmq/whippet/internal/group"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/vfs"
)

// StreamsDir is the subdirectory of the data directory that holds the partitions' logs.
const StreamsDir = "streams"

// dirFormat is the path of a partition below StreamsDir, from the fields of its Key.
const dirFormat = "%d/topics/%d/partitions/%d-%d"

func (s *Store) dirOf(k Key) string {
	return path.Join(s.cfg.Dir, StreamsDir, fmt.Sprintf(dirFormat, k.Stream, k.Topic, k.ID, k.Created))
}

// createDir excludes pruneDirs: ids are reused, so the parents may be in the process of being removed.
func (s *Store) createDir(dir string) error {
	s.dirs.Lock()
	defer s.dirs.Unlock()
	_, err := vfs.MakeDirs(s.cfg.FS, dir)
	return err
}

// removeDir removes a partition's directory and its empty parents.
func (s *Store) removeDir(dir string) error {
	if err := s.cfg.FS.RemoveAll(dir); err != nil && !vfs.IsNotExist(err) {
		return err
	}
	s.pruneDirs(path.Dir(dir))
	return nil
}

// pruneDirs removes dir and its parents while they are empty. It does not flush, so a power loss can bring them back.
func (s *Store) pruneDirs(dir string) {
	s.dirs.Lock()
	defer s.dirs.Unlock()
	top := path.Join(s.cfg.Dir, StreamsDir)
	for up := dir; up != top && strings.HasPrefix(up, top); up = path.Dir(up) {
		entries, err := s.cfg.FS.List(up)
		if !vfs.IsNotExist(err) && (err != nil || len(entries) > 0 || s.cfg.FS.Remove(up) != nil) {
			break
		}
	}
}

// deleteReplica removes the files of a replica that is not running, and then its votes.
func (s *Store) deleteReplica(k Key) error {
	err := s.removeDir(s.dirOf(k))
	if err == nil {
		s.cfg.Host.Forget(k.GroupID())
	}
	return err
}

// deleteLeftovers removes the remains of deleted partitions. It runs after the node starts, until the catalog is as new as the disk.
func (s *Store) deleteLeftovers(cat *metadata.Catalog) {
	actions := Diff(cat, Inventory{
		Reconciled: cat, Directories: s.scanDirs(), Remembered: s.cfg.Host.Remembered(),
		Running: func(id group.ID) bool { return s.lookup(id) != nil || s.cfg.Host.Group(id) != nil },
	})
	for _, k := range actions.Delete {
		if err := s.deleteReplica(k); err != nil {
			s.cfg.Logger.Warn("leftover of a deleted partition could not be removed", "dir", s.dirOf(k), "error", err)
		} else {
			s.cfg.Logger.Info("leftover of a deleted partition removed", "dir", s.dirOf(k))
		}
	}
	for _, id := range actions.Forget {
		s.cfg.Host.Forget(id)
	}
	if actions.Undecided {
		s.mu.Lock()
		s.swept = false
		s.mu.Unlock()
		if s.Catalog().Index() > cat.Index() {
			signal(s.wake) // that change found this function still running, and may be the last for a long time
		}
	}
}

// scanDirs returns the partitions that have a directory, and prunes empty parents. It ignores directories that dirOf would not name.
func (s *Store) scanDirs() (keys []Key) {
	root := path.Join(s.cfg.Dir, StreamsDir)
	list := func(dir string) (paths []string) {
		entries, _ := s.cfg.FS.List(dir) // what cannot be listed is left for the next start
		for _, e := range entries {
			if e.Dir {
				paths = append(paths, path.Join(dir, e.Name))
			}
		}
		if len(paths) == 0 {
			s.pruneDirs(dir)
		}
		return paths
	}
	for _, stream := range list(root) {
		for _, topic := range list(path.Join(stream, "topics")) {
			for _, dir := range list(path.Join(topic, "partitions")) {
				var k Key
				if _, err := fmt.Sscanf(dir[len(root)+1:], dirFormat, &k.Stream, &k.Topic, &k.ID, &k.Created); err == nil && s.dirOf(k) == dir {
					keys = append(keys, k)
				}
			}
		}
	}
	return keys
}
