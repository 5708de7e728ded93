package keeper

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

func TestOffsetsOfAnUnavailableCoordinatorAreInherited(t *testing.T) {
	const kind = wire.ConsumerKafkaGroup
	moved, silent := wire.RestoredOffset{Kind: kind, Name: "moved", Offset: 5}, wire.RestoredOffset{Kind: kind, Name: "silent", Offset: 2}
	for name, c := range map[string]struct {
		err        error
		generation uint64
		want       []wire.RestoredOffset
	}{
		"deleted":     {nil, 0, []wire.RestoredOffset{moved}},
		"unavailable": {wire.ErrTransientNotAccepted, 0, []wire.RestoredOffset{moved, silent}},
		"purged":      {wire.ErrTransientNotAccepted, 1, []wire.RestoredOffset{moved}},
	} {
		s := sample{
			current:  tier.Positions{0: {Floor: tier.Floor{Generation: c.generation}}},
			previous: tier.Positions{0: {Offsets: []wire.RestoredOffset{{Kind: kind, Name: "moved", Offset: 1}, silent}}},
		}
		s.addKafkaOffsets([]store.KafkaOffset{{Lag: wire.Lag{Kind: kind, Name: "moved", Offset: 5, Stored: true}}}, c.err)
		if got := s.current[0].Offsets; !slices.Equal(got, c.want) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
