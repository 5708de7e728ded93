package task

import "testing"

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
