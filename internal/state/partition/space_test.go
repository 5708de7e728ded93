package partition

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestBudgetRefusesOnlyNewBatches(t *testing.T) {
	admits := true
	r := newRig(t, Config{AdmitBytes: func(int, bool) bool { return admits }})
	a, b := grantTo(r.p, 1, 0, 16), grantTo(r.p, 2, 0, 32)
	r.expect(sendUnder(a, 0, 3), 0)

	admits = false
	r.expect(sendUnder(a, 0, 3), 0) // a retry
	r.expect(sendUnder(a, 3, 1), wire.ErrCannotAppendMessage)
	r.expect(sendUnder(b, 0, 1), wire.ErrCannotAppendMessage)
	r.expect(markerFor(a, true), 0)
	r.expect(&Send{Batch: rawBatch(1, 0, nil), DeadLetter: true}, 0)
	expectEnds(t, r.p, Ends{5, 5, 5})

	admits = true
	r.expect(sendUnder(b, 0, 1), 0)
	expectEnds(t, r.p, Ends{6, 5, 5})
}
