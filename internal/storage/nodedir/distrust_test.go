package nodedir

import (
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// A flush fails while the disk refuses new files, so the suspicion cannot be stored. The next process must not trust the log.
func TestSuspicionThatCannotBeStored(t *testing.T) {
	for name, storedLater := range map[string]bool{"never stored": false, "stored later": true} {
		t.Run(name, func(t *testing.T) {
			mem, full := vfs.NewMem(1), false
			d := open(t, testConfig(vfs.NewFaulty(mem, func(op vfs.Op) error {
				if full && (op.Kind == vfs.OpCreate || op.Kind == vfs.OpWrite) {
					return syscall.ENOSPC
				}
				return nil
			})))
			cacheWrites(t, d, 5, 6)
			full = true
			d.Suspects.LoseUnflushed(5)
			if d.Suspects.Save() == nil {
				t.Fatal("the full disk took the file")
			}
			if full = !storedLater; storedLater {
				if err := d.Suspects.Save(); err != nil {
					t.Fatal(err)
				}
			}
			mem = mem.KillClone()
			next := open(t, testConfig(mem))
			if next.Suspects.Of(5) != TailLost {
				t.Error("the replica whose flush failed is trusted")
			}
			if all := next.Suspects.Of(6) != 0; all == storedLater {
				t.Errorf("the other replica is suspect: %v", all)
			}
			if open(t, testConfig(mem.KillClone())).Identity().Unclean {
				t.Error("the start after the next one is treated like a power loss too")
			}
		})
	}
}
