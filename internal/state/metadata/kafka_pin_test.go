package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestPinnedKafkaName(t *testing.T) {
	r, root := newRig(t, Config{})
	shop := wire.ID(0)
	create := func(name, pinned string) Result {
		return root.do(&wire.CreateTopic{Stream: shop, Name: name, PartitionsCount: 1, Options: opt(OptKafkaName, pinned)})
	}
	repin := func(topic, pinned string) Result {
		return root.do(&wire.UpdateTopic{Stream: shop, Topic: wire.Name(topic), Name: topic, Options: opt(OptKafkaName, pinned)})
	}
	root.must(&wire.CreateStream{Name: "shop"})
	root.must(&wire.CreateTopic{Stream: shop, Name: "plain", PartitionsCount: 1})

	r.raise(10)
	checkCode(t, create("orders", "a/b"), wire.ErrInvalidOptionValue)
	checkCode(t, create("orders", "shop.plain"), wire.ErrTopicNameAlreadyExists)
	checkCode(t, create("orders", "store.plain"), 0)
	checkCode(t, repin("plain", "store.plain"), wire.ErrTopicNameAlreadyExists)
	r.checkKafkaNames(t, map[string]string{"store.plain": "shop/orders", "shop.plain": "shop/plain"})

	// The pinned name survives both renames, although the older topic would now be entitled to it.
	root.must(&wire.UpdateTopic{Stream: shop, Topic: wire.Name("orders"), Name: "sales"})
	root.must(&wire.UpdateStream{Stream: shop, Name: "store"})
	r.checkKafkaNames(t, map[string]string{"store.plain": "store/sales", "store.plain-0-0": "store/plain"})

	checkCode(t, repin("sales", "sales"), 0)
	checkCode(t, root.update(wire.ScopeTopic, 0, opt(OptKafkaName, "store.plain")), 0)
	r.checkKafkaNames(t, map[string]string{"sales": "store/sales", "store.plain": "store/plain"})
}
