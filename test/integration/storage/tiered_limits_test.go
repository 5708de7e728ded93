package server

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

// One of the two nodes has the replica, and the other asks it.
func TestPlacementUsesTheLocalSizeOfATieredPartition(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.start(1, first, defaultFactor("1"))
		a.start(2, joining(1), defaultFactor("1"))
		a.settle()
		a.configure("remote.storage.enable=true")
		a.write(2)
		id := a.running[1].Catalog().KafkaTopic("archive").Partitions[0].Group()
		wantMiB := func(want uint64) {
			t.Helper()
			time.Sleep(2 * time.Second) // statistics are cached
			for i, s := range a.running {
				if size := s.Admin.GroupSizes(t.Context())[id]; size == 0 || size>>20 != want {
					t.Errorf("n%d plans with %d bytes, want %d MiB", i, size, want)
				}
			}
		}
		a.awaitTiers(0, 0, 2, "")
		wantMiB(2)
		a.configure("local.retention.bytes=1000000")
		a.awaitTiers(0, 1, 2, "")
		wantMiB(1)
	})
}

func TestMirrorPausesWhileUploadsAreBehind(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.option = func(int) setupOption {
			return func(o *setup) {
				withObjectStore(a.objects)(o)
				o.UploadBacklog = 1
			}
		}
		m := offloadedMirror(a)
		a.objects.SetFaults(simstore.Faults{Down: true})
		m.append("c")
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(t.Partitions[0].Problem, "waits for uploads") })
		m.append("d")
		time.Sleep(30 * time.Second) // a paused session ends after 20 s
		status, err := m.admin.TieredTopic(t.Context(), metadata.KafkaStream, "t")
		if m.must(err); status.Partitions[0].End != 3 {
			t.Errorf("during the outage: %+v", status.Partitions[0])
		}
		a.objects.SetFaults(simstore.Faults{})
		m.wantRecords(1, "0:a", "1:b", "2:c", "3:d")
	})
}
