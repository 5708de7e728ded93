package metadata

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestSegmentSizeFollowsSizeLimit(t *testing.T) {
	t.Parallel()
	r, root := newRig(t, Config{})
	root.must(&wire.CreateStream{Name: "s"})
	for i, c := range []struct {
		partitions    uint32
		options       wire.Options
		segment, seal uint64
	}{
		{1, nil, 1 << 30, 0},
		{1, opt("max_topic_size", "1 GB"), 238 << 20, 0},
		{0, opt("max_topic_size", "64 MiB"), 16 << 20, 0},
		{8, opt("max_topic_size", "1 GiB"), 32 << 20, 0},
		{8, opt("max_topic_size", "500 GB"), 1 << 30, 0},
		{2, opt("max_topic_size", "1 MiB"), 1 << 20, 128 << 10},
		{32, opt("max_topic_size", "4 MiB"), 1 << 20, 64 << 10},
		{8, opt("max_topic_size", "1 GiB", "segment_size", "512 MiB"), 512 << 20, 0},
	} {
		name := fmt.Sprint("t", i)
		root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: name, PartitionsCount: c.partitions, Options: c.options})
		if _, got := r.m.Catalog().Topic(wire.ID(0), wire.Name(name)); got.Config.SegmentSize != c.segment || got.SealSize() != c.seal {
			t.Errorf("case %d: segments of %d bytes sealed at %d, want %d and %d", i, got.Config.SegmentSize, got.SealSize(), c.segment, c.seal)
		}
	}
}

func TestUpdateToSmallSizeLimit(t *testing.T) {
	t.Parallel()
	r, root := newRig(t, Config{})
	root.must(&wire.CreateStream{Name: "s"})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "derived", PartitionsCount: 1})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "explicit", PartitionsCount: 1, Options: opt("segment_size", "1 GiB")})
	limit := func(topic, size string) Result {
		return root.do(&wire.UpdateTopic{Stream: wire.ID(0), Topic: wire.Name(topic), Name: topic, Options: opt("max_topic_size", size)})
	}
	raise := func(version uint16) {
		check(t, r.do(&Command{Operation: OpRaiseVersion, Body: (&RaiseVersion{Version: version}).Append(nil)}), "")
	}
	raise(v8SmallSizeLimits.Version() - 1)
	check(t, limit("derived", "1 GB"), "status 1019")
	raise(v8SmallSizeLimits.Version())
	check(t, limit("derived", "1 GB"), "")
	check(t, limit("derived", "1 MB"), "status 1019")
	check(t, limit("explicit", "1 GB"), "status 1019")
	if _, got := r.m.Catalog().Topic(wire.ID(0), wire.ID(0)); got.Config.SegmentSize != 1<<30 || got.SealSize() != 250_000_000 {
		t.Errorf("segments of %d bytes, sealed at %d", got.Config.SegmentSize, got.SealSize())
	}
}

func TestGroupsPerTopicAreBounded(t *testing.T) {
	t.Parallel()
	_, root := newRig(t, Config{GroupsMax: 2})
	root.must(&wire.CreateStream{Name: "s"})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "t"})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "u"})
	create := func(topic, name string) Result {
		return root.do(&wire.CreateConsumerGroup{Stream: wire.ID(0), Topic: wire.Name(topic), Name: name})
	}
	check(t, create("t", "a"), "")
	check(t, create("t", "b"), "")
	check(t, create("t", "c"), "status 5007")
	check(t, create("t", "a"), "committed 5004") // clients that create a group unless it exists go on
	check(t, create("u", "c"), "")
	root.must(&wire.DeleteConsumerGroup{Stream: wire.ID(0), Topic: wire.Name("t"), Group: wire.Name("a")})
	check(t, create("t", "c"), "")
}
