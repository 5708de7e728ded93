package server

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// scriptedMirror is a standalone node and a scripted source, whose topic "t" has one partition with the records a and b.
type scriptedMirror struct {
	*mirrorFixture

	source *sourcetest.Source
	log    *sourcetest.Partition
}

func withScriptedSource(t *testing.T, name string, run func(*testing.T, scriptedMirror)) {
	t.Run(name, func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			m := scriptedMirror{mirrorFixture: startMirrorTarget(f, 1), source: sourcetest.Start(f.listen(sourceMachine, 9092))}
			t.Cleanup(m.source.Close)
			m.source.CreateTopic("t", 1)
			m.log = m.source.Partition("t", 0)
			m.append("a", "b")
			run(t, m)
		})
	})
}

func (m scriptedMirror) append(values ...string) {
	for _, v := range values {
		m.source.Partition("t", 0).Append(sourcetest.Record{Key: v, Value: v})
	}
}

func (m scriptedMirror) copyAll(changes ...func(*wire.MirrorSettings)) {
	m.t.Helper()
	m.create(changes...)
	m.awaitSynced("t")
}

// unobserved changes the source while the node is down.
func (m scriptedMirror) unobserved(change func()) {
	m.stop(1)
	change()
	m.restart(1)
}

// forgetEpochs answers as a broker that has no history of its leader epochs.
func forgetEpochs(req kmsg.Request) kmsg.Response {
	resp, ok := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	if !ok {
		return nil
	}
	unknown := []kmsg.OffsetForLeaderEpochResponseTopicPartition{{LeaderEpoch: -1, EndOffset: -1}}
	resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "t", Partitions: unknown}}
	return resp
}
