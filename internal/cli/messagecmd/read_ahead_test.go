package messagecmd

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/recordio"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// The server acts like a quota: it passes all pending input as one batch, and delays the next until that is paid off.
func TestReadAheadFollowsTheRate(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, rate := range []int{1 << 10, 50 << 10, 100 << 20} {
			r, paid, batch := newReadAhead(), time.Now().Add(-2*time.Second), 0
			for range 30 {
				for batch = 0; batch < recordio.SendBufferBytes && !r.full(); batch += 1000 {
					r.add(1000)
				}
				wait := time.Until(paid)
				if wait > client.DefaultRequestTimeout*2/3 {
					t.Fatalf("at %d B/s, a batch waits for %v", rate, wait)
				}
				time.Sleep(max(wait, recordio.SendLinger))
				paid = paid.Add(time.Duration(batch) * time.Second / time.Duration(rate))
				r.release(batch)
			}
			if batch < min(rate, recordio.SendBufferBytes) {
				t.Errorf("at %d B/s, only %d bytes are read ahead", rate, batch)
			}
		}
	})
}

func TestReadAheadWaitsForAnOutcome(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newReadAhead()
		r.add(minReadAhead)
		time.AfterFunc(3*time.Second, func() { r.release(minReadAhead) })
		for _, want := range []error{context.DeadlineExceeded, nil} {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			if err := r.await(ctx); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			cancel()
		}
	})
}
