package store

import "testing"

func TestPolledRecyclesRemoteMemoryOnce(t *testing.T) {
	calls := 0
	p := Polled{Recycle: func() { calls++ }}
	p.Release()
	p.Release()
	if calls != 1 {
		t.Errorf("recycled %d times", calls)
	}
}
