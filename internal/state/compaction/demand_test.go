package compaction

import (
	"math"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// The image has 1.5 MB, so 100 kB of new messages justify a pass, which then needs 2 MB.
func TestProducersWaitOnlyForAPassThatCanStart(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		sealed, active                  int64
		headroom, written, lag, pending uint64 // pending is the number of offsets in an open transaction
		want                            uint64
	}{
		"space to spare":          {sealed: 100_000, headroom: 2_900_000, want: 400_000},
		"none to spare":           {sealed: 100_000, headroom: 2_000_000},
		"partly written":          {sealed: 100_000, headroom: 2_000_000, written: 900_000, want: 400_000},
		"justified after a seal":  {sealed: 50_000, active: 50_000},
		"not justified":           {sealed: 40_000, want: 60_001},
		"too young":               {sealed: 100_000, lag: 2 * second, want: 650_000},
		"a young burst":           {sealed: 750_000, headroom: 2_450_000, lag: 2 * second, want: 100_000},
		"an undecided burst":      {sealed: 750_000, headroom: 2_450_000, pending: 15, want: Unlimited},
		"a burst with a long lag": {sealed: 750_000, headroom: 2_450_000, lag: 60 * second, want: Unlimited},
		"old enough":              {sealed: 100_000, lag: second},
		"in an open transaction":  {sealed: 100_000, pending: 15, want: Unlimited},
		"before that transaction": {sealed: 100_000, pending: 5},
	} {
		policy := metadata.Compaction{MinDirtyRatio: 0.5, MinLag: tt.lag, MaxLag: math.MaxUint64, SegmentAge: math.MaxUint64}
		l := partition.Layout{
			Next: 30, Stable: 30 - tt.pending, Unfinished: &partition.Image{Bytes: tt.written},
			Image: &partition.Image{Bytes: 1_500_000, Records: []reader.KeptRecord{{Index: 1, Next: 10}}},
			Segments: []segment.Info{
				{FirstIndex: 2, BaseOffset: 10, NextOffset: 20, DataBytes: tt.sealed, Sealed: true},
				{FirstIndex: 3, BaseOffset: 20, NextOffset: 30, DataBytes: tt.active},
			},
		}
		d := DemandOf(policy, l, second)
		if got := d.Allowance(tt.headroom); got != tt.want {
			t.Errorf("%s: producers may append %d bytes, want %d", name, got, tt.want)
		}
		if tt.want == 0 && (!d.Urgent(tt.headroom) || must(Decide(policy, l, second, tt.headroom, nil)) == None) {
			t.Errorf("%s: producers wait, but no step is due", name)
		}
	}
}
