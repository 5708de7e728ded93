package broker

import (
	"context"
	"testing"
)

func TestPanicOfADetachedRequestGoesToItsGateway(t *testing.T) {
	events := make(chan any, 3)
	c := newRig(t).b.Connect(Peer{Cork: func(bool) {}, Panicked: func(value any) { events <- value }})
	defer c.Close()
	c.extended.Store(true)

	if !c.Detached.start(func() { panic("read") }) {
		t.Fatal("the read was not detached")
	}
	until(t, "the read has ended", func() bool { return c.Detached.reads.Load() == 0 })
	c.Detached.enqueue(0, func(context.Context) { panic("queued") })
	c.Detached.enqueue(0, func(context.Context) { events <- "next" })
	until(t, "the queue is empty", func() bool { return c.Detached.active.Load() == 0 })

	close(events)
	for _, want := range []string{"read", "queued", "next"} {
		if got := <-events; got != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}
