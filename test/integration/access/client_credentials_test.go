package access

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A password change leaves open sessions alone. Their clients can open no more data links, so the session has to carry the requests.
func TestClientOutlivesItsPassword(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
		defer cancel()
		root := n.Login(0)
		c := f.Connect(0)
		if _, err := c.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{Partitions: 3}); err != nil {
			t.Fatal(err)
		}
		root.Must(&wire.ChangePassword{User: wire.Name("iggy"), CurrentPassword: "iggy", NewPassword: "rotated"}, nil)
		for p := range uint32(3) {
			if _, err := c.Send(ctx, "shop", "orders", wire.PartitionID(p), client.Message{Payload: []byte("m")}); err != nil {
				t.Fatalf("send to partition %d: %v", p, err)
			}
		}
		k := c.Consumer("shop", "orders", "g", client.InGroup(), client.CommitManually())
		count := 0
		for m, err := range k.Messages(ctx) {
			if err == nil {
				err = k.Commit(ctx, m)
			}
			if err != nil {
				t.Fatal(err)
			}
			if count++; count == 3 {
				return
			}
		}
		t.Errorf("got %d messages, want 3", count)
	})
}

// The fallback to the session must not keep a client working whose access token was deleted.
func TestClientEndsWithItsToken(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
		defer cancel()
		root := n.Login(0)
		c, err := client.Connect(ctx, "iggy://"+root.NewToken("app")+"@"+n.S[0].Addr().String(), client.WithDialer(f.Dialer()))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if _, err := c.EnsureTopic(ctx, "shop", "orders", client.TopicConfig{Partitions: 3}); err != nil {
			t.Fatal(err)
		}
		send := func(partition uint32) error {
			_, err := c.Send(ctx, "shop", "orders", wire.PartitionID(partition), client.Message{Payload: []byte("m")})
			return err
		}
		if err := send(1); err != nil { // one node has a data link, the others have none
			t.Fatal(err)
		}
		root.Must(&wire.DeletePersonalAccessToken{Name: "app"}, nil)
		for _, s := range n.S {
			fleet.Eventually(t, func() bool { return s.Machine.Catalog().UserByID(0).Token("app") == nil })
		}
		for p := range uint32(3) {
			if err := send(p); err == nil || ctx.Err() != nil {
				t.Errorf("send to partition %d: got %v, want a refusal", p, err)
			}
		}
	})
}
