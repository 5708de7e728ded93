package mirror

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestResumptionHoldsIfTheCopierNeverSawTheStop(t *testing.T) {
	at := func(revision uint64) *metadata.Topic {
		return &metadata.Topic{Mirror: &metadata.TopicMirror{State: wire.MirrorMirroring, Revision: revision}}
	}
	c := partitionCopy{topic: at(1), problem: stopReason("a gap")}
	if c.setTopic(at(1), false); !c.mustStop() {
		t.Error("the reason was forgotten before the topic stopped")
	}
	if c.setTopic(at(3), false); c.mustStop() {
		t.Error("the resumed topic would stop again for the old reason")
	}
}
