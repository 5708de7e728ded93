package client_test

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestProducerNoticesThatItsTopicBecameCompacted(t *testing.T) {
	t.Parallel()
	ctx, server := t.Context(), whippettest.Start(t)
	var clients [2]*client.Client
	for i := range clients {
		c, err := client.Connect(ctx, server.ConnectionString())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		clients[i] = c
	}
	app, admin := clients[0], clients[1]
	if _, err := admin.EnsureTopic(ctx, "shop", "prices", client.TopicConfig{}); err != nil {
		t.Fatal(err)
	}
	producer := app.Producer("shop", "prices")
	send := func() error {
		_, err := producer.Send(ctx, client.Message{Key: []byte("tea"), Payload: []byte("4.50")})
		return err
	}
	compact := wire.Options{{Key: wire.OptCleanupPolicy, Value: wire.StringValue("compact")}}
	if err := errors.Join(send(), admin.UpdateTopic(ctx, "shop", "prices", "prices", compact)); err != nil {
		t.Fatal(err)
	}
	if err := send(); err != nil && !errors.Is(err, wire.ErrInvalidKeyValueLength) {
		t.Fatal(err)
	}
	if err := send(); err != nil {
		t.Errorf("the send after the refusal: %v", err)
	}
}
