package reader

import (
	"runtime"
	"testing"
)

// The test is not parallel, because it measures the heap.
func TestCacheOfSmallBatchesStaysWithinItsLimit(t *testing.T) {
	liveBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, limit := range []int64{2 << 20, 3 << 20} {
		before := liveBytes()
		c := NewCache(limit, nil)
		for id := range uint64(500_000) {
			c.putDecoded(cacheKey{id: id}, make([]byte, 64))
		}
		held := liveBytes() - before
		if held > c.Bytes() || c.Bytes() > limit {
			t.Errorf("the cache holds %d bytes and reports %d; its limit is %d", held, c.Bytes(), limit)
		}
	}
}
