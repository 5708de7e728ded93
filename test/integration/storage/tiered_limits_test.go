package storage

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

// One of the two nodes has the replica, and the other asks it.
func TestPlacementUsesTheLocalSizeOfATieredPartition(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1, fleet.First, fleet.DefaultFactor("1"))
		a.Start(2, fleet.Joining(1), fleet.DefaultFactor("1"))
		a.Settle()
		a.configure("remote.storage.enable=true")
		a.write(2)
		id := a.Running[1].Catalog().KafkaTopic("archive").Partitions[0].Group()
		wantMiB := func(want uint64) {
			t.Helper()
			time.Sleep(2 * time.Second) // statistics are cached
			for i, s := range a.Running {
				if size := s.Admin.Placement.GroupSizes(t.Context())[id]; size == 0 || size>>20 != want {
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
		a.Option = func(int) fleet.Option {
			return func(o *fleet.Setup) {
				fleet.WithObjectStore(a.objects)(o)
				o.UploadBacklog = 1
			}
		}
		m := offloadedMirror(a)
		a.objects.SetFaults(simstore.Faults{Down: true})
		m.Append("c")
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(t.Partitions[0].Problem, "waits for uploads") })
		m.Append("d")
		time.Sleep(30 * time.Second) // a paused session ends after 20 s
		status, err := m.Admin.TieredTopic(t.Context(), metadata.KafkaStream, "t")
		if m.Must(err); status.Partitions[0].End != 3 {
			t.Errorf("during the outage: %+v", status.Partitions[0])
		}
		a.objects.SetFaults(simstore.Faults{})
		m.WantRecords(1, "0:a", "1:b", "2:c", "3:d")
	})
}
