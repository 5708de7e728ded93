package server

import (
	"testing"
	"time"
)

func TestNodeOnOldCopyOfItsVolumeBecomesReady(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		f.stop(3)
		old := f.disks[3].KillClone()
		f.start(3, joining(1))
		f.settle()
		f.send(1, "b")
		f.stop(3)
		f.disks[3] = old
		isolate := func(on bool) { f.net.Cut(hostOf(3), hostOf(1), on); f.net.Cut(hostOf(3), hostOf(2), on) }
		isolate(true)
		f.start(3, joining(1))
		time.Sleep(29500 * time.Millisecond) // virtual: the first attempt to record the start ends before the node has a leader
		isolate(false)
		f.settle()
		f.expect(3, "a", "b")
	})
}
