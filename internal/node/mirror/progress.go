package mirror

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/upkeep"
)

// progressTimeout is how long a node has to report.
const progressTimeout = 2 * time.Second

// progress is a primary's report on a partition of a mirror topic.
type progress struct {
	source.Partition

	Created uint64 // of the topic
	Term    uint64
	End     int64 // after the last offset that was copied and applied
	Ended   bool  `json:",omitempty"` // it is promoted, and takes writes

	SourceEnd int64         // the last known high watermark; -1 = unknown
	Synced    uint64        // when it last had all records of the source, in µs; 0 = never
	Lag       time.Duration // since then, or since the copy began
	Verified  bool          // the source is known to continue its log
	Epoch     int32         // of the source's leader for which that is known
	Problem   string        `json:",omitempty"`

	Undecided bool `json:",omitempty"` // a transaction is open at the source
	CaughtUp  bool `json:",omitempty"` // it has had all records before the source's open transactions

	Start, SourceStart uint64                `json:",omitempty"` // the log starts
	Spared             *upkeep.SparedRecords `json:",omitempty"` // nil = unknown, or the topic is promoted

	// Quiet is for how long every record is known to have been forwarded by this cluster. Direct means that one before that was not.
	Quiet  time.Duration
	Direct bool `json:",omitempty"`
	// Settled is the revision of the promotion during which the source has ended at End, with no forwarded write in flight.
	Settled uint64 `json:",omitempty"`
}

// firstCopy reports whether the partition has never had all that can be copied.
func (p progress) firstCopy() bool { return p.Synced == 0 && !p.CaughtUp }

// nodeReport is a node's answer to cluster.CodeMirrorProgress.
type nodeReport struct {
	Partitions []progress
	Skipped    map[uint64]uint64 // offsets since the node's start, by the topic's Created
}

// progress returns the reports of the primaries. A partition without a reachable primary is missing.
func (l *link) progress(ctx context.Context) map[source.Partition]progress {
	partitions, _ := l.collectReports(ctx)
	return partitions
}

func (l *link) collectReports(ctx context.Context) (partitions map[source.Partition]progress, skipped map[uint64]uint64) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	reports := task.Map(l.liveNodes(), func(node uint64) nodeReport {
		// After an error the node's partitions are missing, which means unknown.
		report, _ := progressCall.Call(ctx, l.Router, node, l.id)
		return report
	})
	cat := l.Store.Catalog()
	partitions, skipped = map[source.Partition]progress{}, map[uint64]uint64{}
	for _, report := range reports {
		for _, p := range report.Partitions {
			if t := cat.KafkaTopic(p.Topic); t != nil && t.Created == p.Created && p.Term >= partitions[p.Partition].Term {
				partitions[p.Partition] = p
			}
		}
		for topic, n := range report.Skipped {
			skipped[topic] += n
		}
	}
	return partitions, skipped
}
