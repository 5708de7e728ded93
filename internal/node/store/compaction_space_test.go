package store

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestPassRelievesAFullDisk(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		c.configure("cleanup.policy", "compact") // the active segment is neither full nor old
		c.fs.SetCapacity(c.fs.Used() + c.r.host.Metrics().Reserve - 1<<10)
		if stats := c.after(2*time.Minute, 10); stats.Failures != 0 || c.r.host.SpaceLow() {
			t.Errorf("%+v; the disk is full: %v", stats, c.r.host.SpaceLow())
		}
	})
}
