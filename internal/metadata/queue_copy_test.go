package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestCopyQueue(t *testing.T) {
	base, root, mirror := mirrorRig(t)
	r := queueRig{base, root}
	checkCode(t, r.createMirrorTopic(mirror, "tt", "", ""), 0)
	copyWith := func(deadLetters string, fromWhippet bool) *CopyQueue {
		configs := map[string]SourceConfig{wire.QueueDeadLetterTopic: {deadLetters, true}, queueIsolation: {Value: "read_uncommitted"}}
		if fromWhippet {
			configs[wire.QueueOrderByKey] = SourceConfig{Value: "false"}
		}
		op := &CopyQueue{Mirror: mirror, Name: "q", Topics: []string{"missing", "t"}}
		if err := op.SetConfigs(configs); err != nil {
			t.Fatal(err)
		}
		return op
	}
	expect := func(op *CopyQueue, deadLetters string, maySend bool) {
		t.Helper()
		r.want(0, op)
		cat := r.m.Catalog()
		if q := cat.Queue("q"); len(q.topics) != 1 || q.Settings.DeadLetterTopic != deadLetters || cat.UserOf(q.Owner) != nil ||
			(cat.UserOf(q.DeadLetterSender) != nil) != maySend {
			t.Errorf("the copy is %+v", q)
		}
		if r.want(0, op); r.m.Catalog() != cat {
			t.Error("a repeated copy has changed the catalog")
		}
	}
	checkCode(t, r.server(OpCopyQueue, copyWith("", false)), wire.ErrFeatureUnavailable)
	r.raise(PortableQueues.Version())
	expect(copyWith("tt", false), "tt", false) // Kafka would not have written to it either
	expect(copyWith("tt", true), "tt", true)
	expect(&CopyQueue{Mirror: mirror, Name: "q"}, "tt", true) // the configs are unknown
	expect(copyWith("local", true), "local", false)
	checkCode(t, r.setMirrorState(wire.MirrorPromoted, r.mirrorTopic()), 0)
	expect(copyWith("tt", true), "local", false)
}
