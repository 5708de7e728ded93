package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

func TestCompressionOption(t *testing.T) {
	r, root := newRig(t, Config{})
	shop := wire.ID(0)
	option := func(value string) wire.Options { return opt(wire.OptCompressionType, value) }
	create := func(o wire.Options) Result {
		return root.do(&wire.CreateTopic{Stream: shop, Name: "t", PartitionsCount: 1, Options: o})
	}
	want := func(codec compressed.Codec, reported string) {
		t.Helper()
		exported, err := ReadBackup(r.m.Catalog().Backup())
		if err != nil {
			t.Fatal(err)
		}
		for _, cat := range []*Catalog{r.m.Catalog(), exported} {
			_, topic := cat.Topic(shop, wire.ID(0))
			value, _ := topic.Options().Get(wire.OptCompressionType)
			if got := topic.SendCodec(); got != codec || string(value.Data) != reported || topic.Config.Compression != wire.CompressionGzip {
				t.Errorf("the codec is %v, reported as %q, and the hint is %v; want %v", got, value.Data, topic.Config.Compression, codec)
			}
		}
	}
	root.must(&wire.CreateStream{Name: "shop"})
	r.raise(Oldest)
	for _, bad := range []string{"gzip", "snappy", "uncompressed", "zstd,lz4", "1", " "} {
		checkCode(t, create(option(bad)), wire.ErrInvalidOptionValue)
	}
	checkCode(t, create(append(option("ZSTD"), opt(wire.OptCompression, "gzip")...)), 0)
	want(compressed.Zstd, "zstd")
	root.must(&wire.UpdateTopic{Stream: shop, Topic: wire.ID(0), Name: "t", Options: option("producer")})
	want(compressed.None, "none")
	checkCode(t, root.update(wire.ScopeTopic, 0, option("lz4")), 0)
	root.must(&wire.UpdateTopic{Stream: shop, Topic: wire.ID(0), Name: "renamed"})
	want(compressed.LZ4, "lz4")
	checkCode(t, root.update(wire.ScopeTopic, 0, nil, wire.OptCompressionType), 0)
	want(compressed.None, "")
}
