package mirror

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestStoppedTopicIsResumedOnlyIfThatCanHelp(t *testing.T) {
	inv := inventory{mirror: new(metadata.Mirror)}
	for reason, resumes := range map[string]bool{"partition 0 was truncated at the source": false, "a batch is too large": true} {
		topic := &metadata.Topic{Kafka: metadata.KafkaTopic{Name: "t"}, Mirror: &metadata.TopicMirror{State: wire.MirrorStopped, Reason: reason}}
		got := inv.blockersOf(topic)
		if len(got) != 1 || strings.Contains(got[0].reason, "resume") != resumes {
			t.Errorf("%s: got %+v", reason, got)
		}
	}
}
