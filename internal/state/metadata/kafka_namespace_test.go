package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// streamManager logs in a new user who manages the streams with the given ids.
func streamManager(r *rig, root *client, name string, streams ...uint32) (*client, uint32) {
	permissions := new(wire.Permissions)
	for _, id := range streams {
		permissions.Streams = append(permissions.Streams, wire.StreamPermissions{StreamID: id, ManageStream: true})
	}
	root.must(&wire.CreateUser{Username: name, Password: "password", Status: wire.UserActive, Permissions: permissions})
	id := r.m.Catalog().UserByName(name).ID
	return r.login(1000+uint64(id), id), id
}

func TestKafkaNameNeedsPermissionInTheStreamThatItDenotes(t *testing.T) {
	const lab, shop, kafka = 0, 1, 3
	r, root := newRig(t, Config{})
	for _, name := range []string{"lab", "shop", "my shop"} {
		root.must(&wire.CreateStream{Name: name})
	}
	tenant, _ := streamManager(r, root, "tenant", lab)
	create := func(c *client, stream uint32, name string, options wire.Options) Result {
		return c.do(&wire.CreateTopic{Stream: wire.ID(stream), Name: name, PartitionsCount: 1, Options: options})
	}
	pin := func(c *client, name string) Result {
		return c.do(&wire.UpdateTopic{Stream: wire.ID(lab), Topic: wire.ID(0), Name: "mine", Options: opt(OptKafkaName, name)})
	}
	rename := func(name string) Result { return tenant.do(&wire.UpdateStream{Stream: wire.ID(lab), Name: name}) }

	r.raise(v11KafkaNamespaces.Version() - 1)
	checkCode(t, create(tenant, lab, "mine", opt(OptKafkaName, "shop.early")), 0) // as the nodes of the previous release decide
	r.raise(v11KafkaNamespaces.Version())
	checkCode(t, pin(tenant, "shop.early"), 0)
	for _, name := range []string{"shop.orders", "my_shop.orders", "future.orders", "orders"} {
		checkCode(t, create(tenant, lab, "other", opt(OptKafkaName, name)), wire.ErrUnauthorized)
		checkCode(t, pin(tenant, name), wire.ErrUnauthorized)
		checkCode(t, tenant.update(wire.ScopeTopic, 0, opt(OptKafkaName, name)), wire.ErrUnauthorized)
		checkCode(t, pin(root, name), 0)
	}
	for _, name := range []string{"kafka", "shop.eu", "my_shop", "my+shop"} {
		checkCode(t, rename(name), wire.ErrUnauthorized)
	}
	checkCode(t, rename("future"), 0)
	checkCode(t, pin(tenant, "future.orders"), 0)
	checkCode(t, rename("lab"), wire.ErrUnauthorized) // it would keep a name of the stream "future"

	root.must(&wire.CreateStream{Name: KafkaStream})
	both, _ := streamManager(r, root, "both", lab, shop)
	checkCode(t, pin(both, "shop.orders"), 0)
	checkCode(t, pin(both, "orders"), wire.ErrUnauthorized)
	plain, plainID := streamManager(r, root, "plain", lab, kafka)
	checkCode(t, pin(plain, "orders"), 0)
	checkCode(t, create(plain, kafka, "db.table", nil), 0)
	checkCode(t, create(plain, kafka, "shop.orders", nil), wire.ErrUnauthorized)
	checkCode(t, plain.do(&wire.UpdateTopic{Stream: wire.ID(kafka), Topic: wire.ID(0), Name: "shop.orders"}), wire.ErrUnauthorized)
	checkCode(t, r.createKafkaTopic(r.actor(plainID), "my_shop.orders"), wire.ErrUnauthorized)
	if cat := r.m.Catalog(); cat.AuthorizeCreate(Subject{User: plainID}, "my_shop.orders").Allowed() ||
		!cat.AuthorizeCreate(Subject{User: plainID}, "db.other").Allowed() {
		t.Error("AuthorizeCreate disagrees with the operation")
	}
	r.checkKafkaNames(t, map[string]string{"orders": "future/mine", "db.table": "kafka/db.table"})
}
