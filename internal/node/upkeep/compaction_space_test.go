package upkeep

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestPassRelievesAFullDisk(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		c.ConfigureTopic("cleanup.policy", "compact") // the active segment is neither full nor old
		c.fs.SetCapacity(c.fs.Used() + c.Host.Metrics().Reserve - 1<<10)
		if stats := c.after(2*time.Minute, 10); stats.Failures != 0 || c.Host.SpaceLow() {
			t.Errorf("%+v; the disk is full: %v", stats, c.Host.SpaceLow())
		}
	})
}

func TestPassesDoNotCountOnTheSameSpace(t *testing.T) {
	var claims spaceClaims
	for i, tt := range []struct {
		claim          SpaceClaim
		headroom, want uint64
		now            time.Duration
	}{
		{SpaceClaim{1, 60}, 100, 100, 0},
		{SpaceClaim{2, 60}, 100, 40, 0}, // refused
		{SpaceClaim{3, 40}, 100, 40, 0},
		{SpaceClaim{3, 30}, 70, 70, 0}, // node 1 has written 20 since its claim
		{SpaceClaim{3, 0}, 70, 70, 0},
		{SpaceClaim{2, 60}, 70, 10, 0},
		{SpaceClaim{2, 60}, 70, 70, claimLifetime},
	} {
		if got := claims.claim(tt.claim, tt.headroom, tt.now); got != tt.want {
			t.Errorf("claim %d: %d bytes are available, want %d", i, got, tt.want)
		}
	}
}
