package e2e

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

// TestRestoreIntoOtherSizes backs three nodes up while producers write, restores that into one node, and what this one has into three.
func TestRestoreIntoOtherSizes(t *testing.T) {
	t.Parallel()
	from := three(t)
	stream, tp := topic(t, from, 3)
	checker := harness.NewChecker()
	cl, _ := from.Client(t, 0)
	load := harness.Load{Stream: stream, Topic: tp, Partitions: all(3), Batch: 10, Rate: harness.BusyRate()}.Start(checker, cl, cl)
	load.MustFlow(t, harness.Patience, 300)
	vault := &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
	_, err := backup.Create(patient(t), cl, vault, backup.Options{})
	must(t, err)
	load.MustFlow(t, harness.Patience, progress)
	load.MustStop(t)
	_, err = backup.Create(patient(t), cl, vault, backup.Options{}) // with what came meanwhile
	must(t, err)

	for _, nodes := range []int{1, 3} {
		to := harness.New(t, harness.Options{Nodes: nodes, Heartbeat: harness.StableHeartbeat})
		cl, _ := to.Client(t, 0)
		newest, err := vault.Find(patient(t), "")
		must(t, err)
		must(t, backup.Restore(patient(t), cl, vault, newest))
		checker.MustVerify(t, to, stream, tp)
		vault = &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
		_, err = backup.Create(patient(t), cl, vault, backup.Options{})
		must(t, err)
	}
}
