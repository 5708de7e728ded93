package server

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/vfs"
)

func TestLostCoordinatorIsDiscarded(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		p := k.producer("g")
		k.want("offset", p.sendOffset(5, "g", 1), nil)
		k.want("commit", p.commit(5), nil)
		p.wantOffset("g", 1)
		id := metadata.CoordinatorOf("g")
		discard := func(id uint32, want string) {
			t.Helper()
			err := f.connect(0).DiscardPartition(t.Context(), "kafka", "__consumer_offsets", id)
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("got %v, want %q", err, want)
			}
		}
		discard(uint32(id), "has a leader")
		discard(16, "partition")

		dir := f.only(0, fmt.Sprintf("coordinators/%d-*", id))
		f.fault = func(op vfs.Op) error {
			if strings.HasPrefix(op.Name, dir+"/") && op.Kind == vfs.OpRead {
				return syscall.EIO
			}
			return nil
		}
		f.stopAll()
		n.restart(0)
		n.restart(1)
		discard(uint32(id), "may recover with node n2")
		n.restart(2)
		discard(uint32(id), "<nil>")
		clear(k.conns)
		p.wantOffset("g", -1)
		p = k.producer("g")
		k.want("offset", p.sendOffset(5, "g", 2), nil)
		k.want("commit", p.commit(5), nil)
		p.wantOffset("g", 2)
	})
}
