package store

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/storage/timeindex"
)

// The second read of each attempt fails, as in a cache that holds one piece of a block.
func TestOffloadedTimeSearchFinishesWithOneReadPerAttempt(t *testing.T) {
	t.Parallel()
	const records, perBlock = 40, 10
	random, scanned := rand.New(rand.NewPCG(1, 2)), new(scannedRanges)
	for object := range uint64(50) {
		log, footer := new(timedLog), new(tier.Footer)
		for range records {
			log.stamps = append(log.stamps, random.Int64N(50)-1)
		}
		index := new(timeindex.Index)
		for base := uint64(0); base < records; base += perBlock {
			footer.Blocks = append(footer.Blocks, tier.Block{Base: base, Next: base + perBlock})
			index.Append(log.span(base, base+perBlock))
		}
		check := func(sought int64, find func(timeSearch) (ListedOffset, error)) {
			log.failAt = 0
			want, _ := find(log.search(new(timeindex.Index)))
			for range records {
				log.failAt = log.reads + 2
				if got, err := find(timeSearch{index.Spans(log.start, records), scanned.reader(object, footer, sought, log.read)}); err == nil {
					if got != want {
						t.Fatalf("time %d in %v from %d: %+v, want %+v", sought, log.stamps, log.start, got, want)
					}
					return
				}
			}
			t.Fatalf("the search for %d in %v from %d does not finish", sought, log.stamps, log.start)
		}
		for ; log.start < records; log.start += random.Uint64N(3) {
			at := random.Int64N(52)
			check(at, func(s timeSearch) (ListedOffset, error) { return s.first(at) })
			check(math.MaxInt64, timeSearch.newest)
		}
	}
	if len(*scanned) != maxScannedRanges {
		t.Errorf("%d ranges are remembered", len(*scanned))
	}
}
