package cluster

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

func TestLostCoordinatorIsDiscarded(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		p := k.Producer("g")
		k.Want("offset", p.SendOffset(5, "g", 1), nil)
		k.Want("commit", p.Commit(5), nil)
		p.WantOffset("g", 1)
		id := metadata.CoordinatorOf("g")
		discard := func(id uint32, want string) {
			t.Helper()
			var err error
			f.Await("the replicas' attempts to start", func() bool {
				err = f.Connect(0).DiscardPartition(t.Context(), "kafka", "__consumer_offsets", id)
				return strings.Contains(fmt.Sprint(err), want) || !strings.Contains(fmt.Sprint(err), "its replica is starting")
			})
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("got %v, want %q", err, want)
			}
		}
		discard(uint32(id), "has a leader")
		discard(16, "coordinator 16 does not exist")

		dir := f.Only(0, fmt.Sprintf("coordinators/%d-*", id))
		f.Fault = func(op vfs.Op) error {
			if strings.HasPrefix(op.Name, dir+"/") && op.Kind == vfs.OpRead {
				return syscall.EIO
			}
			return nil
		}
		f.StopAll()
		n.Restart(0)
		n.Restart(1)
		discard(uint32(id), "may recover with node n2")
		n.Restart(2)
		discard(uint32(id), "none of its records is readable")
		f.Await("a discard between the replicas' attempts to start", func() bool {
			return f.Connect(0).ForceDiscardPartition(t.Context(), "kafka", "__consumer_offsets", uint32(id)) == nil
		})
		clear(k.Conns)
		p.WantOffset("g", -1)
		p = k.Producer("g")
		k.Want("offset", p.SendOffset(5, "g", 2), nil)
		k.Want("commit", p.Commit(5), nil)
		p.WantOffset("g", 2)
	})
}

// After a restart of all nodes, their disks hang while they open a coordinator's log, or are too full for the first entry of a term.
func TestSlowCoordinatorIsNotDiscarded(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]vfs.OpKind{"starting": vfs.OpRead, "electing": vfs.OpWrite} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n, k := fleet.StartRawKafka(f)
				p := k.Producer("g")
				k.Want("offset", p.SendOffset(5, "g", 1), nil)
				k.Want("commit", p.Commit(5), nil)
				p.WantOffset("g", 1)
				id := metadata.CoordinatorOf("g")
				dir := f.Only(0, fmt.Sprintf("coordinators/%d-*", id))
				hang, resume := context.WithCancel(t.Context())
				f.Fault = func(op vfs.Op) error {
					if strings.HasPrefix(op.Name, dir+"/") && op.Kind == kind && hang.Err() == nil {
						if kind == vfs.OpWrite {
							return syscall.ENOSPC
						}
						<-hang.Done()
					}
					return nil
				}
				f.StopAll()
				for i := range 3 {
					n.Restart(i)
				}
				err := f.Connect(0).DiscardPartition(t.Context(), "kafka", "__consumer_offsets", uint32(id))
				if !strings.Contains(fmt.Sprint(err), "may recover") {
					t.Errorf("the discard returned %v", err)
				}
				resume()
				clear(k.Conns)
				p.WantOffset("g", 1)
			})
		})
	}
}
