package client

import (
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// A reply that keeps arriving postpones its own timeout and that of a heartbeat after it. Both resume when it stalls.
func TestTimeoutsPauseWhileAReplyArrives(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		const timeout, parts = 5 * time.Second, 60
		l, far := pipeLink(t, nil)
		l.pipeline()
		start, ended := time.Now(), make(chan error, 1)
		go func() {
			_, err := l.roundTripWithin(t.Context(), timeout, call{op: wire.OpNonReplicated, code: wire.CodePollMessages})
			ended <- err
		}()
		h, _ := readRequest(t, far)
		ping := newCollector(make(chan *collector, 1), wire.OpNonReplicated, "")
		ping.hard, ping.deadline = true, start.Add(2*timeout)
		if err := l.submit(t.Context(), &ping.call); err != nil {
			t.Fatal(err)
		}
		readRequest(t, far)
		_, err := far.Write(wire.AppendReply(nil, h.Reply(), make([]byte, parts+1))[:wire.HeaderSize])
		for i := 0; i < parts && err == nil; i++ {
			time.Sleep(time.Second)
			_, err = far.Write([]byte{0})
		}
		if err != nil {
			t.Fatalf("after %v: %v", time.Since(start), err)
		}
		if err := <-ended; !errors.Is(err, errTimeout) || time.Since(start) != parts*time.Second+timeout {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		if <-l.done; !errors.Is(l.reason(), errNoReply) || time.Since(start) > parts*time.Second+3*timeout {
			t.Errorf("the link ended after %v: %v", time.Since(start), l.reason())
		}
	})
}
