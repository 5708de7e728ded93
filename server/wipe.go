package server

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

const (
	// instanceFile holds the node.instance with which the node last served as a member of its cluster.
	instanceFile = "instance"
	maxInstance  = 1 << 10
	// instanceRetry is the pause after a failure to write it.
	instanceRetry = 10 * time.Second
)

// rejoins reports whether the data directory belongs to a removed node that has been deployed again. The instance that served until the
// removal must stay out, however often its supervisor restarts it. What cannot be read is never deleted.
func (s *Server) rejoins() bool {
	if s.cfg.Instance == "" {
		return false
	}
	record, err := nodedir.ReadMembership(s.fs, s.cfg.Path)
	if err != nil || record == nil || !record.Removed {
		return false
	}
	served, err := vfs.ReadFile(s.fs, filepath.Join(s.cfg.Path, instanceFile), maxInstance)
	return vfs.IsNotExist(err) || err == nil && string(served) != s.cfg.Instance
}

// keepInstance must be called only after the cluster has recorded this start. An instance that merely learns of an earlier removal may
// then rejoin at its next start.
func (s *Server) keepInstance(ctx context.Context) {
	for s.cfg.Instance != "" && ctx.Err() == nil {
		err := vfs.ReplaceFile(s.fs, filepath.Join(s.cfg.Path, instanceFile), []byte(s.cfg.Instance))
		if err == nil {
			return
		}
		s.log.Warn("cannot record node.instance, retrying", "error", err)
		clock.Sleep(ctx, instanceRetry)
	}
}

// wipe empties the data directory under its lock, and returns how many entries it had. It refuses a directory that is not a node's, so
// that a mistyped --data cannot delete unrelated files.
func (s *Server) wipe() (deleted int, err error) {
	dir := s.cfg.Path
	if _, err := s.fs.Stat(dir); err != nil {
		return 0, nil
	}
	entries, err := s.fs.List(dir)
	if err != nil {
		return 0, fmt.Errorf("--fresh: %w", err)
	}
	// These mark a data directory, and the second one its node's removal. They go last, so that an interrupted wipe can be repeated. A
	// node that has joined, but has not opened its directory yet, has only the second.
	order := []string{nodedir.MetaName, nodedir.MembershipName}
	var names, marks []string
	for _, e := range entries {
		if slices.Contains(order, e.Name) {
			marks = append(marks, e.Name)
		} else if e.Name != nodedir.LockName && e.Name != vfs.LostAndFound {
			names = append(names, e.Name)
		}
	}
	if len(names)+len(marks) == 0 {
		return 0, nil
	}
	if len(marks) == 0 {
		return 0, fmt.Errorf("--fresh: %s is not empty and is not a data directory (it has no %s), so nothing was deleted: "+
			"choose another directory, or empty this one manually", dir, nodedir.MetaName)
	}
	// The same lock as the host's: a running node must not lose its files.
	lock, err := s.fs.Lock(filepath.Join(dir, nodedir.LockName))
	if err != nil {
		return 0, fmt.Errorf("--fresh: data directory %s is in use by another process: %w", dir, err)
	}
	defer func() { _ = lock.Close() }()
	for _, step := range [][]string{names, order[:1], order[1:]} {
		err = removeDurably(s.fs, dir, step)
		if err != nil {
			return 0, fmt.Errorf("empty the data directory: %w", err)
		}
	}
	return len(names) + len(marks), nil
}

func removeDurably(fs vfs.FS, dir string, names []string) error {
	for _, name := range names {
		err := fs.RemoveAll(filepath.Join(dir, name))
		if err != nil {
			return err
		}
	}
	return fs.SyncDir(dir)
}
