package store

// awaitGap answers a consumer that has read records which the log has lost, while the gap that covers them is not written yet. The
// consumer is told that it is at the end. If it were out of range, it would reset its position, and could skip records:
//
//  1. The fetch fails, and the consumer asks for the latest offset.
//  2. Meanwhile a producer writes records after the gap.
//  3. The consumer continues after them.
func (f *Fetched) awaitGap(offset uint64) {
	if f.LastStable == f.HighWatermark {
		f.LastStable = offset
	}
	f.HighWatermark = offset
}
