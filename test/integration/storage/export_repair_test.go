package storage

import (
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// The read that follows a repair is subject to the same memory budget as the first, so an export still gets a large batch whole.
func TestExportAfterARepairHasWholeBatches(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := fleet.StartIn(t, dir)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	sent := r.Send(stream, topic, wire.PartitionID(0), slices.Repeat([]string{strings.Repeat("x", 10_000)}, 30)...)
	fleet.Stop(t, s)

	var unreadable atomic.Bool
	s = fleet.Start(t, func(c *server.Config) { c.Path = dir },
		fleet.WithFS(vfs.NewFaulty(fleet.ModestDisk{FS: vfs.OS()}, func(op vfs.Op) error {
			switch {
			case !strings.Contains(op.Name, "partitions") || !strings.HasSuffix(op.Name, ".log"):
			case op.Kind == vfs.OpOpen: // by the repair
				unreadable.Store(false)
			case op.Kind == vfs.OpRead && unreadable.Load():
				return syscall.EIO
			}
			return nil
		})))
	r = fleet.Login(t, s)
	fleet.Eventually(t, func() bool {
		got, _, _ := r.TryPoll(fleet.PollRequest(stream, topic, 0, 0, 30))
		return len(got) == 30
	})
	for _, repair := range []bool{true, false} { // the second time with the outline that a poll of a slice leaves
		unreadable.Store(repair)
		var out wire.PolledMessages
		r.Must(&wire.ExportMessages{StreamID: sent.StreamID, TopicID: sent.TopicID, MaxBytes: 50_000}, &out)
		if out.Count != 30 || unreadable.Load() {
			t.Errorf("with a repair: %t; %d of the batch's 30 messages, still unreadable: %t", repair, out.Count, unreadable.Load())
		}
		r.Poll(fleet.PollRequest(stream, topic, 0, 1, 1))
	}
}
