package healthcheck

import (
	"context"
	"fmt"
)

// compactionFindings reports the partitions that this node leads and cannot compact, or whose producers have long been waiting for that.
func (s *Service) compactionFindings(context.Context) (found []finding) {
	for _, f := range s.cfg.Upkeep.CompactionFailures() {
		problem := `compaction is failing: see "compaction failed" in the node's log`
		if short := f.Shortage; short != nil {
			problem = fmt.Sprintf("compaction needs %d more bytes of disk space on %s: free space there, or enlarge the disk",
				short.Needed-short.Available, s.cfg.Peers.Name(short.Node))
		}
		found = append(found, finding{Group: f.Group, Problem: problem})
	}
	for _, id := range s.cfg.Upkeep.LastingHolds() {
		found = append(found, finding{Group: id, Problem: "writes are held back to keep disk space for compaction: " +
			"free space or enlarge the disks"})
	}
	return found
}
