package backup

import (
	"fmt"
	"slices"
	"time"
)

// Policy says which backups a prune deletes. Each cluster's backups are counted separately, and its newest one is always kept.
type Policy struct {
	// Keep is the number of newest backups to keep, and KeepWithin the age up to which all are kept. If both are 0, only IDs are deleted.
	Keep       int
	KeepWithin time.Duration
	// IDs are deleted even if they are the newest.
	IDs []string
}

func (p Policy) selects() bool { return p.Keep > 0 || p.KeepWithin > 0 }

// unknownCluster is the cluster of a backup whose catalog cannot be read.
const unknownCluster = -1

// candidate is a listed backup. Its manifest has no partitions.
type candidate struct {
	*Manifest

	cluster int // equal for the backups of one cluster
}

// apply divides backups, which are sorted newest first. The notes explain those that are kept beyond the limits.
func (p Policy) apply(backups []candidate, now time.Time) (kept, pruned []candidate, notes []string) {
	counts := map[int]int{}
	gapless := map[int]bool{} // a backup of the cluster without gaps is kept
	for _, b := range backups {
		switch {
		case slices.Contains(p.IDs, b.ID):
			pruned = append(pruned, b)
			continue
		case !p.selects(), b.cluster == unknownCluster:
		case counts[b.cluster] < p.Keep, p.KeepWithin > 0 && now.Sub(b.Began) <= p.KeepWithin:
		case counts[b.cluster] == 0:
			notes = append(notes, fmt.Sprintf("backup %s is kept, because it is the newest of its cluster", b.ID))
		case b.Missing == 0 && !gapless[b.cluster]:
			notes = append(notes, fmt.Sprintf("backup %s is kept, because all later ones lack records that were corrupt", b.ID))
		default:
			pruned = append(pruned, b)
			continue
		}
		kept = append(kept, b)
		counts[b.cluster]++
		gapless[b.cluster] = gapless[b.cluster] || b.Missing == 0
	}
	return kept, pruned, notes
}
