package protocol

import (
	"context"
	"errors"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// Over HTTP the client acts on the object that has the name, and on no other, also if a path cannot carry that name.
func TestAwkwardNamesOverHTTP(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) { c.HTTP.Enabled, c.HTTP.Address = true, "127.0.0.1:0" })
	ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
	defer cancel()
	var name string
	want := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("name %q: got %v, want %v", name, err, want)
		}
	}
	must := func(_ any, err error) { t.Helper(); want(err, nil) }
	web, err := client.Connect(ctx, "iggy+http://iggy:iggy@"+s.HTTPAddr().String())
	want(err, nil)
	defer web.Close()
	tcp, err := client.Connect(ctx, "iggy://iggy:iggy@"+s.Addr().String())
	want(err, nil)
	defer tcp.Close()
	// The bystanders, all with id 0.
	zero := wire.SingleConsumer(wire.ID(0))
	must(tcp.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{}))
	must(tcp.CreateConsumerGroup(ctx, "shop", "orders", "billing"))
	must(tcp.Send(ctx, "shop", "orders", wire.PartitionID(0), client.Message{Payload: []byte("an order")}))
	want(tcp.StoreConsumerOffset(ctx, zero, "shop", "orders", 0, 0), nil)

	for _, name = range []string{"..", ".", "/", "a/..", "0", "000"} {
		consumer := wire.SingleConsumer(wire.Name(name))
		want(web.StoreConsumerOffset(ctx, consumer, "shop", "orders", 0, 0), nil)
		must(tcp.ConsumerOffset(ctx, consumer, "shop", "orders", 0))
		want(web.DeleteConsumerOffset(ctx, consumer, "shop", "orders", 0), nil)
		must(tcp.CreateConsumerGroup(ctx, "shop", "orders", name))
		must(tcp.CreateTopic(ctx, "shop", name, client.TopicConfig{}))
		must(tcp.CreateStream(ctx, name))
		must(tcp.CreateTopic(ctx, name, name, client.TopicConfig{}))
		must(web.Send(ctx, name, name, wire.PartitionID(0), client.Message{Payload: []byte("m")}))
		want(web.PurgeTopic(ctx, "shop", name), nil)
		for _, outcome := range []error{nil, client.ErrNotFound} {
			want(web.DeleteConsumerGroup(ctx, "shop", "orders", name), outcome)
			want(web.DeleteTopic(ctx, "shop", name), outcome)
			want(web.DeleteStream(ctx, name), outcome)
		}
		must(tcp.ConsumerGroup(ctx, "shop", "orders", "billing"))
		must(tcp.ConsumerOffset(ctx, zero, "shop", "orders", 0))
		if topic, err := tcp.Topic(ctx, "shop", "orders"); err != nil || topic.MessagesCount != 1 {
			t.Fatalf("name %q: the other topic is %+v, %v", name, topic, err)
		}
	}
	for _, name = range []string{"logout", "000"} {
		must(tcp.CreateUser(ctx, wire.CreateUser{Username: name, Password: "secret", Status: wire.UserActive}))
		want(web.DeleteUser(ctx, name), nil)
		_, err = tcp.User(ctx, name)
		want(err, client.ErrNotFound)
	}
	name = "me"
	_, err = web.User(ctx, name)
	want(err, client.ErrNotFound)
}
