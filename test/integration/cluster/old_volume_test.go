package cluster

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

func TestNodeOnOldCopyOfItsVolumeBecomesReady(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		f.Stop(3)
		old := f.Disks[3].KillClone()
		f.Start(3, fleet.Joining(1))
		f.Settle()
		f.Send(1, "b")
		f.Stop(3)
		f.Disks[3] = old
		isolate := func(on bool) {
			f.Net.Cut(fleet.HostOf(3), fleet.HostOf(1), on)
			f.Net.Cut(fleet.HostOf(3), fleet.HostOf(2), on)
		}
		isolate(true)
		f.Start(3, fleet.Joining(1))
		time.Sleep(29500 * time.Millisecond) // virtual: the first attempt to record the start ends before the node has a leader
		isolate(false)
		f.Settle()
		f.Expect(3, "a", "b")
	})
}
