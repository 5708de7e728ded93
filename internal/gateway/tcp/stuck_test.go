package tcp

import (
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestOtherRepliesDoNotHideAStuckRequest(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := serve(t, &fake{bound: true}, Config{})
		c := dial(t, g)
		c.send(request(1, "stuck"))
		for range gateway.StuckTicks {
			c.send(request(2, "ping"))
			c.expect(2, "ping")
			synctest.Wait()
			g.CloseStuck()
		}
		_, _ = c.Write(request(2, "ping")) // it may notice the closure already
		if _, _, err := c.read(); err == nil {
			t.Error("the connection is still open")
		}
	})
}

func TestPipelineThatAdvancesIsNotStuck(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := &fake{bound: true}
		g := serve(t, f, Config{})
		c := dial(t, g)
		for i := range 3 * gateway.StuckTicks {
			c.send(request(1, "slow"))
			c.send(request(2, "ping"))
			c.expect(2, "ping")
			synctest.Wait()
			if g.CloseStuck(); i > 0 { // one request always remains in flight
				f.release <- struct{}{}
				c.expect(1, "slow")
			}
		}
	})
}
