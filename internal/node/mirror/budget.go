package mirror

import (
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// budget divides the node's mirror account equally among its fetchers, so that a hung broker starves no other.
type budget struct {
	accounts *memory.Accounts
	fetchers atomic.Int64
}

// share returns the bytes that one fetcher may hold.
func (b *budget) share() int { return int(b.accounts[memory.Mirror].Size / max(1, b.fetchers.Load())) }

// mayForward reports whether a forwarder that holds so many bytes may take another batch. All of them together use half of the forwards
// account, so that a hung source does not stop the forwarding between nodes.
func (b *budget) mayForward(held int) bool {
	return int64(held) < b.accounts[memory.Forwards].Size/2/max(1, b.fetchers.Load())
}

// take counts bytes that a fetcher holds. They also count as requests, so a node without mirrors sets no memory aside for them.
func (b *budget) take(n int) {
	b.accounts[memory.Mirror].Add(int64(n))
	b.accounts[memory.Requests].Add(int64(n))
}

func (b *budget) give(n int) {
	b.accounts[memory.Mirror].Give(int64(n))
	b.accounts[memory.Requests].Give(int64(n))
}
