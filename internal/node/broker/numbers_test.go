package broker

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// Spans are a way to store a set of numbers; here is the set.
func TestNumbersAgainstASet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var n numbers
		taken, unknown := map[uint64]bool{}, map[uint64]bool{}
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			request := rapid.OneOf(rapid.Uint64Range(1, 20), rapid.Uint64Range(math.MaxUint64-3, math.MaxUint64)).Draw(t, "request")
			if !taken[request] {
				if got := n.take(request); got != request {
					t.Fatalf("%d goes under %d, with %v taken", request, got, taken)
				}
				taken[request] = true
			}
			if rapid.Bool().Draw(t, "answered") {
				code := rapid.SampledFrom([]wire.ErrorCode{0, 57, 58, wire.ErrInvalidOffset}).Draw(t, "code")
				want := code
				switch code {
				case 57:
					unknown[request], taken[request] = true, false
				case 58:
					taken[request] = false
					if unknown[request] {
						want = 57
					}
				default:
					unknown[request] = false
				}
				if got := n.tell(request, code, false); got != want {
					t.Fatalf("%d is told %d for %d, want %d", request, got, code, want)
				}
			}
			for i, s := range n.taken {
				if s.first > s.last || i > 0 && n.taken[i-1].last+1 >= s.first {
					t.Fatalf("spans %v", n.taken)
				}
			}
		}
		request := rapid.Uint64Range(1, 21).Draw(t, "again")
		if got := n.take(request); (got == 0) != taken[request] {
			t.Fatalf("%d goes under %d, with %v taken", request, got, taken)
		}
		if got := n.take(1 << 40); (got == 0) != taken[request] {
			t.Fatalf("the next number goes under %d", got)
		}
	})
}

func TestNumbersAreBounded(t *testing.T) {
	var n numbers
	for i := range uint64(5 * maxSpans) {
		n.take(2*i + 1)
		n.take(2*i + 2)
		n.tell(2*i+1, wire.ErrTransientNotCommitted, false)
	}
	if len(n.taken) > maxSpans || len(n.unknown) > maxUnknown {
		t.Fatalf("%d spans, %d unknown", len(n.taken), len(n.unknown))
	}
	// The newest stay exact, and what is not known any more counts as new.
	if got := n.take(10*maxSpans - 1); got != 10*maxSpans-1 {
		t.Errorf("the newest unknown one goes under %d", got)
	}
	if got := n.take(3); got != 0 {
		t.Errorf("the oldest one goes under %d", got)
	}
}

// Clients that use one number for all would else never hear that they are to go elsewhere.
func TestDoubtEnds(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var n numbers
		n.take(1)
		n.tell(1, wire.ErrTransientNotCommitted, false)
		time.Sleep(repeatTime - time.Millisecond)
		if got := n.tell(1, wire.ErrTransientNotAccepted, false); got != wire.ErrTransientNotCommitted {
			t.Errorf("while the client may repeat it: %v", got)
		}
		time.Sleep(time.Millisecond)
		if got := n.tell(1, wire.ErrTransientNotAccepted, false); got != wire.ErrTransientNotAccepted {
			t.Errorf("later: %v", got)
		}
	})
}

// A routing link takes 58 to the next node, with the same number.
func TestNumbersOfARoutingLink(t *testing.T) {
	var n numbers
	n.take(1)
	n.tell(1, wire.ErrTransientNotCommitted, true)
	if got := n.tell(1, wire.ErrTransientNotAccepted, true); got != wire.ErrTransientNotAccepted {
		t.Errorf("told %v", got)
	}
}
