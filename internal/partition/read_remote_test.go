package partition

import (
	"testing"

	"github.com/whippetmq/whippet/internal/tier"
)

func TestObjectAtTimeAfterTheClockSteppedBack(t *testing.T) {
	const horizon, none = 100, -1
	var objects []tier.Object
	for i, times := range [][2]uint64{{10, 20}, {30, 900}, {910, 920}, {50, 60}, {70, 80}} {
		objects = append(objects, tier.Object{Base: uint64(i), FirstTime: times[0], LastTime: times[1]})
	}
	for at, want := range map[uint64]int{0: 0, 20: 0, 21: 1, 40: 1, 50: 1, 51: 3, 61: 4, 81: none, 101: 1, 901: 2, 921: none} {
		if o, found := objectAtTime(objects, at, horizon); found != (want != none) || found && o.Base != uint64(want) {
			t.Errorf("time %d: object %d, %v; want %d", at, o.Base, found, want)
		}
	}
}
