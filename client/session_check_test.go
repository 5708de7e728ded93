package client

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestSessionMoveWaitsOnlyForRequestsThatItCouldNotRetry(t *testing.T) {
	const roundTrip = 10 * time.Millisecond
	for name, tc := range map[string]struct {
		request     call
		reply, wait time.Duration
		want        error
	}{
		"a metadata change":    {call{op: wire.OperationFor(wire.CodeCreateStream)}, roundTrip, roundTrip, nil},
		"an unanswered change": {call{op: wire.OperationFor(wire.CodeCreateStream)}, time.Second, drainGrace, errCutOff},
		"a committing poll":    {readOf(&wire.PollMessages{AutoCommit: true}), roundTrip, roundTrip, nil},
		"a plain poll":         {readOf(&wire.PollMessages{}), roundTrip, 0, errCutOff},
		"a send":               {call{op: wire.OperationFor(wire.CodeSendMessages)}, roundTrip, 0, errCutOff},
		"a ping":               {call{op: wire.OpNonReplicated, code: wire.CodePing}, roundTrip, 0, errCutOff},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l, far := pipeLink(t, nil)
				var running sync.WaitGroup
				defer running.Wait()
				running.Go(func() {
					if _, err := l.roundTrip(t.Context(), tc.request); !errors.Is(err, tc.want) {
						t.Errorf("the request ended with %v, want %v", err, tc.want)
					}
				})
				h, _ := readRequest(t, far)
				running.Go(func() {
					time.Sleep(tc.reply) // virtual
					_, _ = far.Write(wire.AppendReply(nil, h.Reply(), nil))
				})
				synctest.Wait()
				start := time.Now()
				new(session).moveTo("elsewhere", l)
				if took := time.Since(start); took != tc.wait || !errors.Is(l.reason(), errCutOff) {
					t.Errorf("the link ended after %v with %v, want %v", took, l.reason(), tc.wait)
				}
			})
		})
	}
}
