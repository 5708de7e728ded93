package simulation

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// deleteWithStalePin is an operator whose dialog stays open while the topic is recreated. The model is not told of the late deletion, so
// it also notices one whose reply is lost.
func deleteWithStalePin(s *step) bool {
	var pinned context.Context
	if s.operate("pin", func(ctx context.Context, c *client.Client) (err error) {
		pinned, err = c.Pin(ctx, wire.Object{Kind: wire.ObjectTopic, Stream: wire.Name(s.topic.stream), Topic: wire.Name(s.topic.name)})
		return err
	}) != nil || !recreateTopic(s) {
		return false
	}
	s.last()
	err := s.operate("delete with a stale pin", func(ctx context.Context, c *client.Client) error {
		late, cancel := context.WithCancel(context.WithoutCancel(pinned))
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		return c.DeleteTopic(late, s.topic.stream, s.topic.name)
	})
	if err == nil {
		s.fail(model.NoLoss, "a deletion that was meant for its predecessor has deleted %s", s.topic.name)
	}
	return errors.Is(err, wire.ErrStalePin)
}
