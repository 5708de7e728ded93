package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// While no primary is known, a node without a replica tries the partition's nodes in turn. If it is leaving, each attempt fails at once.
func TestForwardingPausesAfterRefusalsThatNameNoPrimary(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		_, o, p := forwardRig(t, 10*time.Second)
		p.leads(2, 3)
		p.post("x")
		call, began := o.next(t), time.Now()
		synctest.Wait()
		for attempts := 1; time.Since(began) == 0; attempts++ {
			if attempts > maxBlindForwards {
				t.Errorf("%d attempts without a pause", attempts)
				break
			}
			p.leads(2+3-call.to, 3) // it is the other node's turn
			call.done(nil, transport.ErrNotSent)
			call = o.next(t)
		}
		call.confirm(0)
		p.wantAnswer(p.request, 0)
	})
}
