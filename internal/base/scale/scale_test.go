package scale

import (
	"testing"
	"time"
)

func TestLevels(t *testing.T) {
	type limits struct {
		size, aging int
		age         time.Duration
		micros      uint64
	}
	expect := func(want limits) {
		t.Helper()
		if got := (limits{Size(1).Or(9), AgingSize(2).Or(9), Age(3).Or(9), Age(4000).OrMicros(9)}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	defer Set(Full)
	expect(limits{9, 9, 9, 9})
	Set(SmallTables)
	expect(limits{1, 9, 9, 9})
	Set(ShortExpiry)
	expect(limits{1, 2, 3, 4})
}
