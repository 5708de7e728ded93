package broker

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestKafkaRequestCountsADenialOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.raiseVersion(metadata.Newest)
	root := r.root()
	root.must(&wire.CreateStream{Name: "s"})
	root.must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 3})
	r.user(root, "stranger", nil)
	k := r.b.ConnectKafka(netip.AddrPort{})
	defer k.Close()
	if err := k.LoginAnonymous("stranger"); err != nil {
		t.Fatal(err)
	}
	a, err := k.Access()
	if err != nil {
		t.Fatal(err)
	}
	if a.Sees(a.Catalog.KafkaTopic("s.t"), metadata.ActionRoute) || r.b.meters.denied.Load() != 0 {
		t.Errorf("a filtered list shows the topic, or counts %d denials", r.b.meters.denied.Load())
	}
	for id := range int32(3) {
		if _, err := a.Partition("s.t", id, metadata.ActionPoll); !errors.Is(err, wire.ErrUnauthorized) {
			t.Errorf("partition %d: %v", id, err)
		}
	}
	if n := r.b.meters.denied.Load(); n != 1 {
		t.Errorf("%d denials", n)
	}
}
