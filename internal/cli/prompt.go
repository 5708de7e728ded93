package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/output"
)

// errDeclined ends a command that the user did not confirm.
var errDeclined = errors.New("canceled; nothing was deleted")

// confirmFlag is the flag of every command that deletes something.
type confirmFlag struct {
	Yes bool `name:"yes" short:"y" help:"Do not ask for confirmation. Scripts are never asked."`
}

func (f confirmFlag) asks(inv *invocation) bool { return !f.Yes && inv.attended() }

// confirm asks a yes-or-no question if a person typed the command, and returns errDeclined unless the answer is yes.
// The answer applies only to the objects that the arguments name before the question.
func (f confirmFlag) confirm(inv *invocation, format string, args ...any) error {
	if !f.asks(inv) {
		return nil
	}
	if err := inv.pinArguments(); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(inv.Stderr, "%s [y/N] ", output.Escape(fmt.Sprintf(format, args...)))
	answer, err := inv.stdin.ReadString('\n')
	if err != nil {
		_, _ = fmt.Fprintln(inv.Stderr) // Ctrl-C and Ctrl-D leave the cursor after the question
		if !errors.Is(err, io.EOF) {
			return err
		}
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	return errDeclined
}

// confirmStream asks before an action on a stream. The question has the stream's name even if the argument is an ID.
func (f confirmFlag) confirmStream(inv *invocation, verb string, stream ident) error {
	if !f.asks(inv) {
		return nil
	}
	if err := inv.pinArguments(); err != nil {
		return err
	}
	describe := inv.messageCounter(stream.name(), "")
	s, err := inv.conn.Stream(inv.ctx, stream.name())
	if err != nil { // the action itself reports what is wrong, and may need other permissions
		return f.confirm(inv, "%s stream %s?", verb, stream)
	}
	return f.confirm(inv, "%s stream %s (%s, %s)?", verb, s.Name, plural(s.TopicsCount, "topic"), describe(s.MessagesCount))
}

// confirmTopic is like confirmStream for a topic.
func (f confirmFlag) confirmTopic(inv *invocation, verb string, topic topicArgs) error {
	if !f.asks(inv) {
		return nil
	}
	if err := inv.pinArguments(); err != nil {
		return err
	}
	name, contents := inv.topicContents(topic)
	return f.confirm(inv, "%s topic %s%s?", verb, name, contents)
}

// topicContents returns a topic's name, and its record count in parentheses if that is known.
func (inv *invocation) topicContents(topic topicArgs) (name, contents string) {
	describe := inv.messageCounter(topic.Stream.name(), topic.Topic.name())
	t, err := inv.conn.Topic(inv.ctx, topic.Stream.name(), topic.Topic.name())
	if err != nil {
		return topic.path(), ""
	}
	return cmp.Or(topic.Topic.kafkaName, topic.Stream.String()+"/"+t.Name), " (" + describe(t.MessagesCount) + ")"
}

// messageCounter returns a function that completes a count of readable messages with those after open transactions. The count must be
// read afterwards, so that it covers a transaction that ends in between.
func (inv *invocation) messageCounter(stream, topic string) func(readable uint64) string {
	blocked, err := inv.conn.BlockedPartitions(inv.ctx, stream, topic)
	return func(count uint64) string {
		switch {
		case err != nil, blocked.Unavailable > 0, int(blocked.Total) > len(blocked.Partitions):
			return "at least " + plural(count, "record")
		case blocked.Total == 0:
			return plural(count, "record")
		}
		for _, p := range blocked.Partitions {
			count += uint64(p.Blocked())
		}
		return "up to " + plural(count, "record") // some offsets may be markers
	}
}

// attended reports whether a person typed the command and can answer a question.
func (inv *invocation) attended() bool {
	stdin, ok := inv.Stdin.(*os.File)
	return ok && inv.out.Terse && !inv.out.JSON && !inv.out.Quiet && interactive(stdin) && interactive(inv.Stderr) && startedAsJob(stdin)
}
