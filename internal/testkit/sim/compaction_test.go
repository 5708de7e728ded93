package sim

import (
	"os/exec"
	"strings"
	"testing"
	"testing/cryptotest"
)

// TestCompaction runs keyed writes and compaction passes under faults.
func TestCompaction(t *testing.T) {
	seeds := 2
	if testing.Short() {
		seeds = 1
	}
	Each(t, 1, seeds, func(t *testing.T, seed uint64, _ bool) *Result {
		cryptotest.SetGlobalRandom(t, seed)
		return RunCompaction(seed)
	})
}

// compactionMutations are mistakes in compaction that TestCompaction must notice.
var compactionMutations = []mutation{
	{"keep a superseded value in the image", "state/compaction/pass.go",
		"ok && p.keys.has(h) || f.Tombstone", "ok && h.Lo == 0 || f.Tombstone"},
	{"delete a tombstone at once", "state/compaction/plan.go", "now-cleaned >= policy.DeleteRetention", "now-cleaned >= 0"},
	{"skip a range of key hashes", "state/compaction/pass.go", "case err != nil || high == math.MaxUint64:", "case true:"},
	{"delete the segments of the image", "storage/segment/image.go", "!l.images.pins(s) && ", ""},
	{"leave the image in progress out of checkpoints", "state/partition/checkpoint.go", "s.image), s.building)", "s.image), nil)"},
	{"keep the image after a purge", "state/partition/cut.go", "	p.setImage(nil)\n", ""},
	{"give survivors the term of the pass", "state/compaction/scan.go", "r.Term, max(p.Now, 1)", "p.Term, max(p.Now, 1)"},
	{"write no checkpoint after a pass", "replica/tasks.go", " || g.log.AwaitsCheckpoint()", ""},
}

// TestMutationsOfCompaction plants each mutation and runs seeds until one fails. Without -plant all it only checks that they fit
// the source.
func TestMutationsOfCompaction(t *testing.T) {
	for _, m := range compactionMutations {
		t.Run(m.name, func(t *testing.T) {
			overlay := m.apply(t)
			if *plant != "all" {
				return
			}
			run := exec.CommandContext(t.Context(), m.build(t, overlay), "-test.run", "^TestCompaction$", "-test.failfast", "-seeds", "60")
			out, _ := run.CombinedOutput()
			_, seed, _ := strings.Cut(string(out), "--- FAIL: TestCompaction/")
			found := failure.FindSubmatch(out)
			if found == nil {
				t.Fatalf("no seed notices it:\n%s", out)
			}
			t.Logf("killed by seed %s: %s", strings.Fields(seed)[0], found[1])
		})
	}
}
