package kafka

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

func TestSuccessorsShareARefusalForSpace(t *testing.T) {
	t.Parallel()
	var refusals spaceRefusals
	full, gap := wire.ErrCannotAppendMessage, command.ErrProducerSequence
	for i, step := range []struct {
		producer  int64
		err, want error
	}{{1, gap, gap}, {1, full, full}, {1, gap, full}, {2, gap, gap}, {1, gap, full}, {1, nil, nil}, {1, gap, gap}} {
		if got := refusals.translate(producerKey{"t", 0, step.producer}, step.err); !errors.Is(got, step.want) {
			t.Errorf("step %d: got %v, want %v", i, got, step.want)
		}
	}
}
