package server

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestMirrorForwardsAndFailsOver(t *testing.T) {
	onEitherClock(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 1)
		m.startWhippetSource()
		m.produce(m.producer(sourceMachine), "direct")
		m.create()
		m.awaitSynced("t")
		moved := m.producer(1, kgo.MetadataMinAge(100*time.Millisecond))
		m.produce(moved, "forwarded")
		m.wantRecords(sourceMachine, "0:direct", "1:forwarded")
		m.wantError(m.admin.DeleteMirror(t.Context(), "m"), "not promoted")

		f.kill(sourceMachine)
		status, err := m.admin.FailOverMirror(t.Context(), "m")
		m.must(err)
		if got := status.Topics[0]; got.State != wire.MirrorPromoted || got.Partitions[0].End != 2 || got.LagOffsets != 0 || got.Synced == 0 {
			t.Errorf("after the failover: %+v", got)
		}
		m.must(m.admin.DeleteMirror(t.Context(), "m"))
		m.produce(moved, "local")
		m.wantRecords(1, "0:direct", "1:forwarded", "2:local")
	})
}

func TestMirrorIsPromotedUnderLoadAfterANodeFailure(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 3)
		m.startWhippetSource()
		m.create()
		m.awaitSynced("t")
		old := m.producer(sourceMachine)
		want := []string{m.produce(old, "direct")}
		m.awaitSynced("t")
		_, err := m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
		m.wantError(err, "partition 0 was written directly")

		moved, stopped := m.producer(1, kgo.ProducerLinger(0)), make(chan struct{})
		want = append(want, m.produce(moved, "first"))
		load, stop := context.WithCancel(t.Context())
		go func() {
			defer close(stopped)
			for ; load.Err() == nil; time.Sleep(100 * time.Millisecond) {
				moved.Produce(t.Context(), kgo.StringRecord(fmt.Sprint(len(want))), nil)
				want = append(want, fmt.Sprint(len(want), ":", len(want)))
			}
		}()
		p, err := f.running[1].Partition(t.Context(), "t", 0)
		m.must(err)
		f.kill(p.Leader + 1)
		m.awaitSynced("t")
		m.promote("t")
		stop()
		<-stopped
		m.wantRecords((p.Leader+1)%3+1, append(want, m.produce(moved, "local"))...)

		m.produce(old, "stranded")
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.Stranded == 1 })
	})
}
