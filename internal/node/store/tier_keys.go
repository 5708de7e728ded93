package store

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// FindObjectKey returns the directory of a partition whose objects are encrypted with a key, or "". The node must not be running. A
// segment is deleted only after a checkpoint lists its object, so segment.FindKey finds the keys of all newer objects.
func FindObjectKey(fs vfs.FS, dataDir string, id record.KeyID) (dir string, err error) {
	for pending := []string{StreamsDir}; len(pending) > 0; pending = pending[1:] {
		dir = path.Join(dataDir, pending[0])
		listing := segment.List(fs, dir)
		if listing.Err != nil && !vfs.IsNotExist(listing.Err) {
			return "", listing.Err
		}
		if i, ok := parseDir(pending[0]); ok {
			keys, err := objectKeys(listing, i)
			if err != nil {
				return "", fmt.Errorf("read the checkpoint in %s: %w", dir, err)
			} else if slices.Contains(keys, id) {
				return dir, nil
			}
			continue
		}
		for _, e := range listing.Entries {
			if e.Dir && e.Name != vfs.LostAndFound {
				pending = append(pending, path.Join(pending[0], e.Name))
			}
		}
	}
	return "", nil
}

func objectKeys(dir segment.Dir, i Incarnation) ([]record.KeyID, error) {
	state, err := replica.LoadState(dir, i.Group())
	if errors.Is(err, segment.ErrNoCheckpoint) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return partition.CheckpointKeys(state)
}

// KeyIDs returns the ids of this node's encryption keys.
func (s *Store) KeyIDs() (ids []string) {
	if s.cfg.Keys != nil {
		for _, id := range s.cfg.Keys.IDs() {
			ids = append(ids, id.String())
		}
	}
	return ids
}
