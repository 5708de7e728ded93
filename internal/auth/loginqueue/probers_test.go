package loginqueue

import (
	"net/netip"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestProbersTakeABoundedShare(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var p Probers
		address := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}) }
		for i := range maxProbers + 1 {
			p.Add(address(i))
		}
		if p.takePass(address(0)) {
			t.Error("the least recent address is still remembered")
		}
		passes := 0
		for range 1000 {
			if p.takePass(address(1)) {
				passes++
			}
			time.Sleep(time.Millisecond)
		}
		if passes != 29 { // the burst, and one for each interval that has ended
			t.Errorf("%d passes in a second", passes)
		}
	})
}
