package lookup

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// afterPoll is a client's hook: it does something after its first poll.
type afterPoll struct{ do func() }

func (a *afterPoll) OnPoll(int, int, time.Duration, error) {
	if do := a.do; do != nil {
		a.do = nil
		do()
	}
}

// A message that arrives while it is found out where to start is not passed.
func TestPositionInAPartitionThatFills(t *testing.T) {
	connect := whippettest.Start(t).ConnectionString()
	sender, err := client.Connect(t.Context(), connect)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sender.Close() })
	for name, from := range map[string]wire.PollingStrategy{
		"first": wire.FromFirst(), "last": wire.FromLast(), "time": wire.FromTimestamp(uint64(time.Now().UnixMicro())),
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := sender.EnsureTopic(t.Context(), "s", name, client.TopicConfig{Partitions: 1}); err != nil {
				t.Fatal(err)
			}
			meanwhile := afterPoll{func() {
				if _, err := sender.Producer("s", name).Send(t.Context(), client.Message{Payload: []byte("m")}); err != nil {
					t.Error(err)
				}
			}}
			conn, err := client.Connect(t.Context(), connect, client.WithHooks(&meanwhile))
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			var topic core.TopicArgs
			if topic.Stream.Parse("s") != nil || topic.Topic.Parse(name) != nil {
				t.Fatal("no names")
			}
			if at, err := Position(t.Context(), conn, topic, 0, from, 1); at != 0 || err != nil {
				t.Errorf("starts at %d: %v", at, err)
			}
			if meanwhile.do != nil {
				t.Error("nothing was polled")
			}
		})
	}
}
