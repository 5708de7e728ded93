package broker

import (
	"testing"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Permission to poll the named topic is not enough for a group that also has offsets in a topic that the user may not poll.
func TestKafkaGroupCommandsRequireAccessToTheGroup(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.raiseVersion(metadata.Newest)
	root := r.root()
	open := wire.KafkaGroupRef{Stream: wire.Name("s"), Topic: wire.Name("open"), Name: "g"}
	closed := wire.KafkaGroupRef{Stream: wire.Name("s"), Topic: wire.Name("closed"), Name: "g"}
	offsets := []wire.KafkaOffset{{}}
	root.must(&wire.CreateStream{Name: "s"})
	root.must(&wire.CreateTopic{Stream: open.Stream, Name: "open", PartitionsCount: 1})
	root.must(&wire.CreateTopic{Stream: open.Stream, Name: "closed", PartitionsCount: 1})
	root.must(&wire.SetKafkaOffsets{Group: open, Offsets: offsets})
	root.must(&wire.SetKafkaOffsets{Group: closed, Offsets: offsets})
	reader := r.user(root, "reader", &wire.Permissions{
		Streams: []wire.StreamPermissions{{Topics: []wire.TopicPermissions{{PollMessages: true}}}}, // stream 0, topic 0
	})
	commands := []wire.Request{
		&wire.GetKafkaGroup{Group: open}, &wire.SetKafkaOffsets{Group: open, Offsets: offsets}, &wire.DeleteKafkaGroup{Group: open},
	}
	for _, q := range commands {
		reader.want(q, wire.ErrUnauthorized)
	}
	root.must(&wire.DeleteKafkaGroup{Group: closed})
	for _, q := range commands {
		reader.must(q)
	}
}
