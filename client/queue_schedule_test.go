package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestScheduleCommandsOnAnOlderServer(t *testing.T) {
	t.Parallel()
	c := newFake(t, 1).connect(t) // which knows no queue commands
	ctx := within(t, hangLimit)
	for _, test := range []struct {
		topic string
		code  error
		text  string
	}{
		{topic, wire.ErrFeatureUnavailable, "needs Whippet 0.7 or later"},
		{"", wire.ErrInvalidCommand, "name must be 1-255 bytes"},
	} {
		q := c.Queue(stream, test.topic, "q")
		var listErr error
		for _, err := range q.Scheduled(ctx) {
			listErr = err
		}
		_, cancelErr := q.Cancel(ctx, 0, 0)
		_, keyErr := q.CancelKey(ctx, []byte("k"))
		for i, err := range []error{listErr, cancelErr, keyErr} {
			if !errors.Is(err, test.code) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("topic %q, call %d: got %v, want %q", test.topic, i, err, test.text)
			}
		}
	}
}
