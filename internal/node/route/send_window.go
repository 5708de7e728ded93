package route

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/replica/admission"
	"github.com/whippetmq/whippet/wire"
)

// A send that has been queued on a link cannot be withdrawn, like one in a log. So forwarded sends pass the windows of package admission
// too: those of the link to the primary's node, and of their partition on that link.

// forwardWindows has a gate for each node to which sends have been forwarded.
type forwardWindows struct {
	mu     sync.Mutex
	byNode map[uint64]*admission.Gate
}

func (w *forwardWindows) gate(node uint64, mono func() time.Duration) *admission.Gate {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byNode[node] == nil {
		w.byNode[node] = admission.NewGate(admission.Limits{Window: admission.DefaultWindow(), MaxPending: math.MaxInt64}, mono)
	}
	return w.byNode[node]
}

// ForwardsWaiting returns the number of sends that wait for their turn on a link.
func (r *Router) ForwardsWaiting() (n int) {
	r.windows.mu.Lock()
	defer r.windows.mu.Unlock()
	for _, gate := range r.windows.byNode {
		n += gate.Waiting()
	}
	return n
}

// SendWindow limits the sends of one partition that are in flight to one node. Each new primary gets its own, so that the calls to one
// that hangs do not delay those to its successor.
type SendWindow struct {
	node uint64
	gate *admission.Gate
	mono func() time.Duration
	flow admission.Flow // belongs to gate
}

// SendWindow returns the partition's window for a node.
func (p *Partition) SendWindow(node uint64) *SendWindow {
	for {
		current := p.window.Load()
		if current != nil && current.node == node {
			return current
		}
		mono := p.r.cfg.Clock.Mono
		p.window.CompareAndSwap(current, &SendWindow{node: node, gate: p.r.windows.gate(node, mono), mono: mono})
	}
}

// TryEnter admits a send unless it has to wait. Leave must follow each admission.
func (w *SendWindow) TryEnter(size int) bool { return w.gate.TryEnter(&w.flow, int64(size)) }

// Enter waits for a send's turn, until ctx ends or check returns an error. sender is equal for a send and its retry.
func (w *SendWindow) Enter(ctx context.Context, size int, sender uint64, check func() error) error {
	return w.gate.Enter(ctx, &w.flow, int64(size), sender, check)
}

// Leave releases the window when a call has ended, whether or not its client still waits.
func (w *SendWindow) Leave(size int, status wire.ErrorCode) {
	var committed int64
	if status == 0 {
		committed = int64(size)
	}
	w.gate.Leave(w.mono(), &w.flow, int64(size), committed)
}
