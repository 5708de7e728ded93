package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestTopicDenyOverridesClusterAllow(t *testing.T) {
	for version, want := range map[uint16]wire.ErrorCode{v12LastingRevocations.Version() - 1: 0, Newest: wire.ErrUnauthorized} {
		r, root := newRig(t, Config{})
		r.raise(version)
		root.must(&wire.CreateStream{Name: "shop"})
		root.must(&wire.CreateTopic{Stream: shopStream, Name: "orders", PartitionsCount: 1})
		root.must(&wire.CreateUser{Username: "admin"})
		r.addACLs("allow admin all cluster kafka-cluster", "deny admin all topic shop.orders...")
		admin := r.login(2, 1)
		admin.must(&wire.CreateTopic{Stream: shopStream, Name: "bills", PartitionsCount: 1})
		checkCode(t, admin.do(&wire.CreateTopic{Stream: shopStream, Name: "orders2", PartitionsCount: 1}), want)
		checkCode(t, admin.do(&wire.DeleteTopic{Stream: shopStream, Topic: ordersTopic}), want)
	}
}
