package memory

import "testing"

func TestCompactionBorrowsWhileItRuns(t *testing.T) {
	for process, want := range map[int64]int64{512 << 20: 40 << 20, 1 << 30: 80 << 20, 4 << 30: 256 << 20, Unlimited: 256 << 20} {
		all := New(process, 5, 2)
		FundRemote(all)
		used := func() (sum int64) {
			for i := range all {
				sum += all[i].Used()
			}
			return sum
		}
		release := ChargeCompaction(all, CompactionLimit(all))
		if own := &all[Compaction]; used() != want || own.Used()>>20 != own.Size>>20 {
			t.Errorf("%d MiB: %d bytes are charged, %d of them to the pass's account; want %d", process>>20, used(), own.Used(), want)
		}
		for i := range all {
			if a := &all[i]; i != Compaction && !Fits(a.Used(), a.Size, a.Size) {
				t.Errorf("%d MiB: %s admits no large request during a pass", process>>20, a.Name())
			}
		}
		release()
		if ChargeCompaction(all, 1000); used() != 1000 || all[Compaction].Used() != 1000 {
			t.Errorf("%d MiB: %d bytes are charged for a small pass after a large one", process>>20, used())
		}
	}
}
