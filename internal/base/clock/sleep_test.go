package clock

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestSleep(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, tt := range []struct {
			sleep, took time.Duration
			active      bool
		}{{time.Second, time.Second, true}, {time.Hour, 2 * time.Second, false}, {0, 0, false}} {
			began := time.Now()
			if active, took := Sleep(ctx, tt.sleep), time.Since(began); active != tt.active || took != tt.took {
				t.Errorf("Sleep(%v) = %v after %v, want %v after %v", tt.sleep, active, took, tt.active, tt.took)
			}
		}
	})
}
