package metadata

import (
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// checkTopic is [Topic.Check] for the entry that is being applied. A mirror may change its copies, and no other topic.
func (c *change) checkTopic(t *Topic, op TopicOperation) wire.ErrorCode {
	if operations[c.op].mirror {
		if t.ReadOnly() {
			return 0
		}
		return command.ErrMirrorConflict
	}
	code := wire.StatusOf(t.Check(op))
	if code == command.ErrImportPending && !c.catalog.Supports(v14ProtectedImports) {
		return 0
	}
	return code
}

// topicFor is [change.topic] with [change.checkTopic].
func (c *change) topicFor(op TopicOperation, target *topicTarget) (*Stream, *Topic, wire.ErrorCode) {
	s, t, code := c.topic(target)
	if code == 0 {
		code = c.checkTopic(t, op)
	}
	return s, t, code
}

// checkStream is [change.checkTopic] for all topics of a stream.
func (c *change) checkStream(s *Stream, op TopicOperation) wire.ErrorCode {
	for t := range s.Topics() {
		if code := c.checkTopic(t, op); code != 0 {
			return code
		}
	}
	return 0
}
