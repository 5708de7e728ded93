package services

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestShareConsumerHoldsOneIsolatedRecordAcrossNodes(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		wantErrors(k, "configs", alterGroupConfigs(wire.QueueStart+"=earliest", wire.QueueMaxDeliveries+"=2"))
		next := (k.Metadata("t").Topics[0].Partitions[0].Leader + 1) % 3
		if k.Metadata("t").Topics[0].Partitions[1].Leader != next {
			n.Move(wire.Name(metadata.KafkaStream), wire.Name("t"), 1, int(next))
		}
		f.ProduceJobs(0, "bad")
		f.ProduceJobs(1, "good")
		second := func(r *kmsg.ShareFetchRequest) { r.Topics[0].Partitions[0].Partition = 1 }
		connect := func(member string) (a, b *fleet.ShareConsumer) {
			a = k.ShareConsumer(member)
			return a, &fleet.ShareConsumer{KafkaConn: k.Connect(k.Leader("t", 1)()), Member: member, Topic: a.Topic}
		}
		a, b := connect("crashing")
		a.Fetch("bad:1")
		b.Fetch("good:1", second)
		_, _ = a.Close(), b.Close() // the crash
		time.Sleep(time.Second)

		a, b = connect("restarted")
		a.Fetch("bad:2")
		for range 3 {
			b.Fetch("", second, fleet.ShareWaiting)
		}
		a.Fetch("", shareAcks(0, shareReject))
		b.Fetch("", second)
		b.Fetch("good:2", second)
	})
}
