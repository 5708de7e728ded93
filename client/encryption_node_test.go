package client_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestConsumerDeliversUpToAnUndecryptableMessage(t *testing.T) {
	withQueueRig(t, 1, func(r *queueRig) {
		plain, encrypting := r.c, r.connect(client.WithEncryption(make([]byte, 32)))
		for _, step := range []struct {
			c       *client.Client
			payload string
		}{{encrypting, "a"}, {encrypting, "b"}, {plain, "plain"}, {encrypting, "c"}} {
			r.c = step.c
			r.send(step.payload)
		}
		var got []string
		var last error
		for m, err := range encrypting.Consumer(streamName, topicName, "").Messages(r.ctx) {
			if last = err; err == nil {
				got = append(got, string(m.Payload))
			}
		}
		if !slices.Equal(got, []string{"a", "b"}) || !errors.Is(last, wire.ErrCannotDecryptData) {
			r.Errorf("got %q, then %v", got, last)
		}
	})
}
