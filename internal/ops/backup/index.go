package backup

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"path"
	"slices"
	"strings"
	"time"
)

// The extension of a manifest's name is the state of its backup. Releases before 0.6.0 ignore all but the first.
const (
	extension        = ".json"
	pendingExtension = ".pending"
	prunedExtension  = ".pruned"
	// markerExtension is that of an empty object, which announces a prune in a store without a lock.
	markerExtension = ".pruning"
	// heartbeatExtension is that of an empty object, which shows that a long backup is still running.
	heartbeatExtension = ".running"
)

// staleAfter is the age from which the traces of a backup or a prune no longer mean that it may be running.
const staleAfter = 48 * time.Hour

const idLayout = "20060102-150405"

// newID returns an ID that sorts by time.
func newID(at time.Time) string {
	var unique [2]byte
	_, _ = rand.Read(unique[:]) // never fails
	return strings.ReplaceAll(at.UTC().Format(idLayout+".000-"), ".", "") + hex.EncodeToString(unique[:])
}

func isStale(id string) bool { return id < time.Now().Add(-staleAfter).UTC().Format(idLayout) }

func manifestName(id, extension string) string { return manifests + "/" + id + extension }

// index has the sorted IDs of a store's manifests, by state.
type index struct {
	// listed excludes the pruned ones, whose manifest may still exist under both names.
	listed  []string
	pending []string
	pruned  []string
	markers []string
	// heartbeats have the form BACKUP.TIME, where both parts are IDs.
	heartbeats []string
}

func (v *Vault) index(ctx context.Context) (index, error) {
	sizes, err := v.Store.List(ctx, manifests)
	if err != nil {
		return index{}, err
	}
	withExtension := func(extension string) (ids []string) {
		for name := range sizes {
			if id, ok := strings.CutSuffix(path.Base(name), extension); ok && path.Dir(name) == manifests {
				ids = append(ids, id)
			}
		}
		slices.Sort(ids)
		return ids
	}
	x := index{pending: withExtension(pendingExtension), pruned: withExtension(prunedExtension), markers: withExtension(markerExtension)}
	x.heartbeats = withExtension(heartbeatExtension)
	x.listed = slices.DeleteFunc(withExtension(extension), x.isPruned)
	return x, nil
}

func (x index) isListed(id string) bool {
	_, found := slices.BinarySearch(x.listed, id)
	return found
}

func (x index) isPruned(id string) bool {
	_, found := slices.BinarySearch(x.pruned, id)
	return found
}

// isFinished reports whether a backup has been listed, as far as the index tells.
func (x index) isFinished(id string) bool { return x.isListed(id) || x.isPruned(id) }

func (x index) pruneMayRun() bool { return len(x.markers) > 0 && !isStale(x.markers[len(x.markers)-1]) }
