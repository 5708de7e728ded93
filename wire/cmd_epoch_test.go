package wire

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTopicIdentityWithEpoch(t *testing.T) {
	const identity = "01000000 02000000 0300000000000000 01000000 0400000000000000"
	for layout, want := range map[string]TopicIdentityWithEpoch{
		identity: {}, identity + " 0900000000000000": {Epoch: 9}, identity + " 0900000000000000 01": {Epoch: 9, Compacted: true},
	} {
		want.TopicIdentity = TopicIdentity{StreamID: 1, TopicID: 2, CreatedAt: 3, Partitions: []uint64{4}}
		got := TopicIdentityWithEpoch{Epoch: 77, Compacted: true}
		if err := got.Decode(unhex(t, layout)); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: decoded %+v, %v", layout, got, err)
		}
		if encoded := want.Append(nil); !cmp.Equal(encoded, unhex(t, layout)) {
			t.Errorf("%s: encoded %x", layout, encoded)
		}
	}
}
