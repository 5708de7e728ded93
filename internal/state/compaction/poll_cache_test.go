package compaction

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestImagePollsOfEveryStrategyUseTheCache(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.fill(3, 3)
	r.pass()
	r.checkpoint()
	want := []uint64{0, 1, 2}
	check := func() {
		for _, from := range []wire.PollingStrategy{wire.FromOffset(0), {Kind: wire.StrategyTimestamp}, {Kind: wire.StrategyLast}} {
			if got := r.poll(from, 3, 1<<20); !slices.Equal(got, want) {
				t.Errorf("%+v: offsets %v, want %v", from, got, want)
			}
		}
	}
	check()
	if !r.fs.BreakSector(r.imageFile(), 64+64+256+20) { // any further read of the record fails
		t.Fatal("the image has no file")
	}
	check()
}
