package task

import (
	"slices"
	"sync"
	"testing"
)

func TestCloseWaitsAndRefusesFurtherGoroutines(t *testing.T) {
	g, refused := NewGroup(), false
	started := g.Go(func() {
		<-g.Context().Done()
		refused = !g.Go(func() { t.Error("ran after Close") })
	})
	if g.Close(); !started || !refused {
		t.Errorf("started before Close: %v, refused during Close: %v", started, refused)
	}
}

func TestMapRunsConcurrentlyAndKeepsTheOrder(t *testing.T) {
	var started sync.WaitGroup
	started.Add(3)
	got := Map([]int{1, 2, 3}, func(n int) int {
		started.Done()
		started.Wait()
		return 10 * n
	})
	if !slices.Equal(got, []int{10, 20, 30}) {
		t.Errorf("got %v", got)
	}
}
