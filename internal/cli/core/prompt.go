package core

import (
	"cmp"
	"errors"
	"os"

	"github.com/whippetmq/whippet/internal/cli/render"
)

// ErrDeclined ends a command that the user did not confirm.
var ErrDeclined = errors.New("canceled; nothing was deleted")

// TopicContents returns a topic's name, and its record count in parentheses if that is known.
func (inv *Invocation) TopicContents(topic TopicArgs) (name, contents string) {
	describe := inv.MessageCounter(topic.Stream.Name(), topic.Topic.Name())
	t, err := inv.Conn.Topic(inv.Ctx, topic.Stream.Name(), topic.Topic.Name())
	if err != nil {
		return topic.Path(), ""
	}
	return cmp.Or(topic.Topic.KafkaName, topic.Stream.String()+"/"+t.Name), " (" + describe(t.MessagesCount) + ")"
}

// MessageCounter returns a function that completes a count of readable messages with those after open transactions. The count must be
// read afterwards, so that it covers a transaction that ends in between.
func (inv *Invocation) MessageCounter(stream, topic string) func(readable uint64) string {
	blocked, err := inv.Conn.BlockedPartitions(inv.Ctx, stream, topic)
	return func(count uint64) string {
		switch {
		case err != nil, blocked.Unavailable > 0, int(blocked.Total) > len(blocked.Partitions):
			return "at least " + render.Plural(count, "record")
		case blocked.Total == 0:
			return render.Plural(count, "record")
		}
		for _, p := range blocked.Partitions {
			count += uint64(p.Blocked())
		}
		return "up to " + render.Plural(count, "record") // some offsets may be markers
	}
}

// Attended reports whether a person typed the command and can answer a question.
func (inv *Invocation) Attended() bool {
	stdin, ok := inv.Stdin.(*os.File)
	return ok && inv.Out.Terse && !inv.Out.JSON && !inv.Out.Quiet && Interactive(stdin) && Interactive(inv.Stderr) && startedAsJob(stdin)
}
