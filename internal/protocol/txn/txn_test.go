package txn

import (
	"testing"
	"time"
)

func TestNumbersAscendAndNameTheirCoordinator(t *testing.T) {
	for coordinator := range 16 {
		var last Number
		for _, now := range []time.Duration{0, time.Hour, time.Hour, time.Second, -time.Second, 2 * time.Hour} {
			n := NextNumber(last, coordinator, now)
			if n <= last || n.Coordinator() != coordinator {
				t.Fatalf("coordinator %d at %v: %#x follows %#x", coordinator, now, n, last)
			}
			last = n
		}
		if lost := NextNumber(0, coordinator, 3*time.Hour); lost <= last {
			t.Errorf("after a lost log, %#x follows %#x", lost, last)
		}
	}
}
