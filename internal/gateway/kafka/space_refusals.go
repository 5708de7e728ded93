package kafka

import (
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// spaceRefusals holds when each idempotent producer of a connection was last refused for lack of space, until its next success.
type spaceRefusals struct{ last map[producerKey]time.Time }

// translate notes the result of a batch, and returns the one to report. The successors of a refused batch are out of sequence, for which
// librdkafka would abort the transaction, so they get the same retriable error. A gap that the producer does not retry is reported later.
func (s *spaceRefusals) translate(p producerKey, err error) error {
	switch {
	case p.id < 0:
	case err == nil:
		delete(s.last, p)
	case errors.Is(err, wire.ErrCannotAppendMessage):
		s.last = putBounded(s.last, maxUnknownProducers, p, time.Now())
	case errors.Is(err, command.ErrProducerSequence) && time.Since(s.last[p]) < maxRequestTimeout:
		return wire.ErrCannotAppendMessage
	}
	return err
}
