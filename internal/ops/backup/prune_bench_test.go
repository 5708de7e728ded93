package backup

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/objstore"
)

const objectsPerBackup = 10_000

// disjointBackups has the manifests of backups that share no object. It only pretends to have the objects, so that a benchmark measures
// the prune and not the file system.
type disjointBackups struct {
	Store

	backups int
}

func segmentName(backup, segment int) string {
	return fmt.Sprintf("data/%032d/%d/%020d-%016x", 0, backup, segment, segment)
}

func (s disjointBackups) Walk(_ context.Context, _ string, visit func(objstore.Object) error) error {
	for i := range s.backups * objectsPerBackup {
		if err := visit(objstore.Object{Name: segmentName(i/objectsPerBackup, i%objectsPerBackup), Size: 1}); err != nil {
			return err
		}
	}
	return nil
}

func (disjointBackups) Delete(context.Context, []string) error { return nil }

// pruneDisjoint deletes nine tenths of some backups, and returns the time that took.
func pruneDisjoint(b *testing.B, backups int, progress func(string, int, int)) time.Duration {
	v := &Vault{Store: disjointBackups{Directory(vfs.OS(), b.TempDir()), backups}}
	options := PruneOptions{Progress: progress}
	for i := range backups {
		m := &Manifest{Format: format, ID: fmt.Sprintf("%03d", i), Catalog: Object{Name: "data/none"}, Partitions: make([]Partition, 1)}
		for j := range objectsPerBackup {
			m.Partitions[0].Segments = append(m.Partitions[0].Segments, Segment{Object: Object{Name: segmentName(i, j), Size: 1}})
		}
		if err := v.putManifest(b.Context(), manifestName(m.ID, extension), m); err != nil {
			b.Fatal(err)
		}
		if i < backups*9/10 {
			options.IDs = append(options.IDs, m.ID)
		}
	}
	began := time.Now()
	plan, err := PlanPrune(b.Context(), v, options)
	if err != nil {
		b.Fatal(err)
	}
	result, err := plan.Run(b.Context())
	if err != nil || result.Bytes != int64(len(options.IDs)*objectsPerBackup) {
		b.Fatalf("%+v, %v", result, err)
	}
	return time.Since(began)
}

// BenchmarkPruneScaling compares the time of a prune at 100 backups with that at 10.
func BenchmarkPruneScaling(b *testing.B) {
	var few, many time.Duration
	for b.Loop() {
		few += pruneDisjoint(b, 10, nil)
		many += pruneDisjoint(b, 100, nil)
	}
	ratio := float64(many) / float64(few)
	b.ReportMetric(many.Seconds()/float64(b.N), "s/100-backups")
	b.ReportMetric(ratio, "ratio")
	if ratio > 15 {
		speed.Missed(b, "ten times the backups take %.1f times as long, want at most 15", ratio)
	}
}

// BenchmarkPruneMemory reports the peak of the live heap.
func BenchmarkPruneMemory(b *testing.B) {
	for _, backups := range []int{10, 100} {
		b.Run(fmt.Sprintf("%dx%d", backups, objectsPerBackup), func(b *testing.B) {
			var peak uint64
			for b.Loop() {
				pruneDisjoint(b, backups, func(_ string, done, _ int) {
					if done%objectsPerBackup < deletesAtOnce {
						var stats runtime.MemStats
						runtime.GC()
						runtime.ReadMemStats(&stats)
						peak = max(peak, stats.HeapAlloc)
					}
				})
			}
			b.ReportMetric(float64(peak)/1e6, "peak-MB")
		})
	}
}
