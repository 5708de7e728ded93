package metadata

import (
	"math"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// settingsOf parses "key=value key=value".
func settingsOf(text string) (o wire.Options) {
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		o = o.Set(key, wire.StringValue(value))
	}
	sortOptions(o)
	return o
}

func TestTieringOptions(t *testing.T) {
	r, root := newRig(t, Config{})
	shop := wire.ID(0)
	create := func(more string) Result {
		return root.do(&wire.CreateTopic{Stream: shop, Name: "t", PartitionsCount: 1, Options: settingsOf("remote.storage.enable=TRUE " + more)})
	}
	update := func(text string) Result {
		return root.do(&wire.UpdateTopic{Stream: shop, Topic: wire.ID(0), Name: "t", Options: settingsOf(text)})
	}
	topic := func() *Topic { _, t := r.m.Catalog().Topic(shop, wire.ID(0)); return t }
	root.must(&wire.CreateStream{Name: "shop"})
	r.raise(v11TieredStorage.Version() - 1)
	checkCode(t, create(""), wire.ErrFeatureUnavailable)
	r.raise(v11TieredStorage.Version())
	checkCode(t, create(""), wire.ErrInvalidOptionValue) // without a store
	check(t, r.do(&Command{Operation: OpSetStore, Body: (&SetStore{ID: 1}).Append(nil)}), "")

	conflicts := []string{
		"remote.storage.enable=yes", "local.retention.ms=-3", "local.retention.bytes=1GB", "cleanup.policy=compact,delete",
		"message_expiry=1s local.retention.ms=1001", "message_expiry=1s local.retention.ms=-1",
		"remote.log.copy.disable=true local.retention.bytes=5",
	}
	for _, bad := range conflicts {
		checkCode(t, create(bad), wire.ErrInvalidOptionValue)
	}
	checkCode(t, create("local.retention.ms=2000"), 0)
	if got := topic(); got.Tiering() != (Tiering{Enabled: true, LocalAge: 2e6, LocalBytes: math.MaxUint64}) ||
		got.SealSize() != 128<<20 || got.Kafka.SealAge() != 86400e6 || len(got.WithoutTiering().Options()) != 0 {
		t.Errorf("%+v, sealed at %d bytes and %d µs", got.Tiering(), got.SealSize(), got.Kafka.SealAge())
	}
	for _, bad := range append(conflicts, "message_expiry=1s", "remote.storage.enable=false") {
		checkCode(t, update(bad), wire.ErrInvalidOptionValue)
	}
	checkCode(t, root.update(wire.ScopeTopic, 0, nil, KafkaRemoteStorage), wire.ErrInvalidOptionValue)

	// These two are checked only when they are applied.
	target := KafkaTarget{Actor{RootUser, r.m.Catalog().UserByID(RootUser).CreatedAt}, topic().Kafka.Name, topic().Created}
	configure := ConfigureKafkaTopic{KafkaTarget: target, Before: topic().ConfigDigest()}
	checkCode(t, r.do(&Command{Operation: OpConfigureKafkaTopic, Body: configure.Append(nil)}), wire.ErrInvalidOptionValue)
	restore := RestoreTopic{Stream: *r.m.Catalog().Stream(shop), Topic: topic().WithoutTiering()}
	checkCode(t, r.do(&Command{Operation: OpRestoreTopic, Body: restore.Append(nil)}), wire.ErrInvalidOptionValue)

	checkCode(t, update("message_expiry=2s remote.log.copy.disable=true segment.ms=5000"), 0)
	if got := topic(); got.Tiering().Uploads() || got.Kafka.SealAge() != 5e6 {
		t.Errorf("%+v, sealed at %d µs", got.Tiering(), got.Kafka.SealAge())
	}
	checkCode(t, update("remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact,delete"), 0)
	checkCode(t, update("local.retention.ms=9000"), 0) // as in Kafka, the local limits of an untiered topic are not checked
	checkCode(t, update("remote.storage.enable=true local.retention.ms=-2"), wire.ErrInvalidOptionValue)
	if got := topic(); got.Tiered() || got.SealSize() != 0 {
		t.Errorf("%+v, sealed at %d bytes", got.Tiering(), got.SealSize())
	}
}
