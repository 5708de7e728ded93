package mirror

import (
	"sync/atomic"
	"time"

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

// throttle enforces a mirror's byte rate on one node. A fetch is charged afterwards, since one batch can exceed any limit.
type throttle struct {
	debt float64 // bytes
	at   time.Time
}

// delay returns how long the next fetch has to wait at a rate in bytes per second; 0 = no limit.
func (t *throttle) delay(rate uint64, now time.Time) time.Duration {
	if rate == 0 {
		*t = throttle{at: now}
		return 0
	}
	burst := float64(rate) / fetchesPerSecond
	t.debt, t.at = max(-burst, t.debt-now.Sub(t.at).Seconds()*float64(rate)), now
	return time.Duration(max(0, t.debt) / float64(rate) * float64(time.Second))
}

func (t *throttle) charge(bytes int, rate uint64, now time.Time) {
	t.delay(rate, now)
	t.debt += float64(bytes)
}
