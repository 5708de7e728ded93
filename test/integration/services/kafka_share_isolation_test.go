package server

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestShareConsumerHoldsOneIsolatedRecordAcrossNodes(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		wantErrors(k, "configs", alterGroupConfigs(wire.QueueStart+"=earliest", wire.QueueMaxDeliveries+"=2"))
		next := (k.metadata("t").Topics[0].Partitions[0].Leader + 1) % 3
		if k.metadata("t").Topics[0].Partitions[1].Leader != next {
			n.move(wire.Name(metadata.KafkaStream), wire.Name("t"), 1, int(next))
		}
		f.produceJobs(0, "bad")
		f.produceJobs(1, "good")
		second := func(r *kmsg.ShareFetchRequest) { r.Topics[0].Partitions[0].Partition = 1 }
		connect := func(member string) (a, b *shareConsumer) {
			a = k.shareConsumer(member)
			return a, &shareConsumer{kafkaConn: k.connect(k.leader("t", 1)()), member: member, topic: a.topic}
		}
		a, b := connect("crashing")
		a.fetch("bad:1")
		b.fetch("good:1", second)
		_, _ = a.Close(), b.Close() // the crash
		time.Sleep(time.Second)

		a, b = connect("restarted")
		a.fetch("bad:2")
		for range 3 {
			b.fetch("", second, shareWaiting)
		}
		a.fetch("", shareAcks(0, shareReject))
		b.fetch("", second)
		b.fetch("good:2", second)
	})
}
