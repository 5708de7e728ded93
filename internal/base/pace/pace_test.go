package pace

import (
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestPacerIsSharedByAllMoves(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, start := New(1<<20, Burst), time.Now()
		var moves sync.WaitGroup
		for range 4 {
			moves.Go(func() {
				for range 16 {
					if err := p.Wait(t.Context(), 64<<10); err != nil {
						t.Error(err)
					}
				}
			})
		}
		moves.Wait()
		if took, want := time.Since(start), 4*time.Second-Burst; took != want {
			t.Errorf("4 MiB took %v of simulated time, want %v", took, want)
		}
	})
}

func TestNewRateAppliesToUnpaidBytes(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := New(1, 0)
		p.Reserve(1000)
		for _, tt := range []struct {
			rate int64
			want time.Duration
		}{{1000, time.Second}, {100, 10 * time.Second}, {0, 0}, {1, 0}} {
			if p.SetRate(tt.rate); p.Reserve(0) != tt.want {
				t.Errorf("rate %d: the delay is %v, want %v", tt.rate, p.Reserve(0), tt.want)
			}
		}
	})
}
