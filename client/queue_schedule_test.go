package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestScheduleCommandsReturnTheRefusal(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	ctx := within(t, hangLimit)
	for _, test := range []struct {
		topic  string
		status wire.ErrorCode
		text   string
	}{
		{topic, wire.ErrTopicIdNotFound, "topic"},
		{"", wire.ErrInvalidCommand, "name must be 1-255 bytes"},
	} {
		s.on(func(*fakeRequest) verdict { return verdict{kind: refuse, code: test.status} })
		q := c.Queue(stream, test.topic, "q")
		var listErr error
		for _, err := range q.Scheduled(ctx) {
			listErr = err
		}
		_, cancelErr := q.Cancel(ctx, 0, 0)
		_, keyErr := q.CancelKey(ctx, []byte("k"))
		for i, err := range []error{listErr, cancelErr, keyErr} {
			if !errors.Is(err, test.status) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("status %d, call %d: got %v, want %q", test.status, i, err, test.text)
			}
		}
	}
}
