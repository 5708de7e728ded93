package fleet

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// ScriptedMirror is a standalone node and a scripted source, whose topic "t" has one partition with the records a and b.
type ScriptedMirror struct {
	*MirrorFixture

	Source *sourcetest.Source
	Log    *sourcetest.Partition
}

func WithScriptedSource(t *testing.T, name string, run func(*testing.T, ScriptedMirror)) {
	t.Run(name, func(t *testing.T) {
		InVirtualTime(t, func(t *testing.T, f *Fleet) {
			m := ScriptedMirror{MirrorFixture: StartMirrorTarget(f, 1), Source: sourcetest.Start(f.Listen(SourceMachine, 9092))}
			t.Cleanup(m.Source.Close)
			m.Source.CreateTopic("t", 1)
			m.Log = m.Source.Partition("t", 0)
			m.Append("a", "b")
			run(t, m)
		})
	})
}

func (m ScriptedMirror) Append(values ...string) {
	for _, v := range values {
		m.Source.Partition("t", 0).Append(sourcetest.Record{Key: v, Value: v})
	}
}

func (m ScriptedMirror) CopyAll(changes ...func(*wire.MirrorSettings)) {
	m.T.Helper()
	m.Create(changes...)
	m.AwaitSynced("t")
}

// Unobserved changes the source while the node is down.
func (m ScriptedMirror) Unobserved(change func()) {
	m.Stop(1)
	change()
	m.Restart(1)
}

// ForgetEpochs answers as a broker that has no history of its leader epochs.
func ForgetEpochs(req kmsg.Request) kmsg.Response {
	resp, ok := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	if !ok {
		return nil
	}
	unknown := []kmsg.OffsetForLeaderEpochResponseTopicPartition{{LeaderEpoch: -1, EndOffset: -1}}
	resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "t", Partitions: unknown}}
	return resp
}
