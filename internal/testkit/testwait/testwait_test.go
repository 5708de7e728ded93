package testwait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestFor(t *testing.T) {
	for _, tt := range []struct {
		holdsAfter, returnsAfter time.Duration
		failure                  string
	}{
		{0, 0, ""},
		{time.Second, time.Second, ""},
		{Timeout, Timeout, ""},
		{time.Hour, Timeout, "waited 1m0s for a leader"},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			r, began := &recorder{TB: t}, time.Now()
			For(r, "a leader", func() bool { return time.Since(began) >= tt.holdsAfter })
			if took := time.Since(began); took != tt.returnsAfter || r.failure != tt.failure {
				t.Errorf("got %q after %v, want %q after %v", r.failure, took, tt.failure, tt.returnsAfter)
			}
		})
	}
}

func TestUntilReportsTheLastCompletedCheck(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		refused, checks := errors.New("refused"), 0
		err := Slow.Until(t.Context(), time.Second, "a reply", func(ctx context.Context) error {
			if checks++; checks < 3 {
				return refused
			}
			<-ctx.Done()
			return ctx.Err()
		})
		if !errors.Is(err, refused) || err.Error() != "waited 1s for a reply: refused" {
			t.Errorf("got %v", err)
		}
	})
}
