package transport

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestSmallCallsOvertakeAForwardedLoad(t *testing.T) {
	const backlog, megabyte = 20, 1 << 20
	for name, load := range map[string]struct{ request, reply int }{"sends": {megabyte, 1}, "polls": {1, megabyte}} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				nw := &network{sim: simnet.New(1)}
				a, b := nw.pair(t, nil, nil)
				waitUp(t, a, 2)
				nw.sim.Limit(simulatedHost, simulatedHost, simnet.Capacity{Rate: megabyte, Window: 32 << 10})
				var served, released atomic.Int32
				b.onCall.Store(new(func(request []byte, answer func(Answer)) {
					if len(request) != load.request {
						answer(Answer{Bytes: request})
						return
					}
					served.Add(1)
					answer(Answer{Bytes: make([]byte, load.reply), Written: func() { released.Add(1) }})
				}))
				call := func(size int, results chan error) {
					a.CallLarge(2, [][]byte{make([]byte, size)}, func(_ []byte, err error) { results <- err })
				}
				bulk, small := make(chan error, backlog), make(chan error, 1)
				for range backlog {
					call(load.request, bulk)
				}
				eventually(t, "the load to begin", func() bool { return len(bulk) > 0 })
				for _, size := range []int{100, 2 * lightBytes} {
					began := time.Now()
					call(size, small)
					if err := receive(t, "an answer", small); err != nil || time.Since(began) > 2500*time.Millisecond {
						t.Errorf("a call of %d bytes took %v: %v", size, time.Since(began), err)
					}
				}

				a.peer(2).redial()
				unsent := int32(0)
				for range backlog {
					if errors.Is(receive(t, "the end of each call", bulk), ErrNotSent) {
						unsent++
					}
				}
				eventually(t, "each answer to be released", func() bool { return released.Load() == served.Load() })
				if unknown := backlog - served.Load() - unsent; unknown < 0 || unknown > 2 {
					t.Errorf("of %d calls, %d were served and %d reported as not sent", backlog, served.Load(), unsent)
				}
			})
		})
	}
}
