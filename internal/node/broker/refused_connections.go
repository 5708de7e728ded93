package broker

import (
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
)

// refusalHistory remembers the connections that this node's limits have refused.
type refusalHistory struct {
	mu      sync.Mutex
	history diagnosis.Refusals
}

// ObserveRefusal records that a limit has refused a connection.
func (b *Broker) ObserveRefusal(limit diagnosis.ConnectionLimit) {
	b.refusedConnections.mu.Lock()
	defer b.refusedConnections.mu.Unlock()
	b.refusedConnections.history.Observe(time.Now(), limit)
}

// RefusalFindings is [diagnosis.Refusals.Findings] for this node.
func (b *Broker) RefusalFindings(withQuotas bool) []diagnosis.Finding {
	b.refusedConnections.mu.Lock()
	defer b.refusedConnections.mu.Unlock()
	return b.refusedConnections.history.Findings(time.Now(), b.cfg.Peers.Name(b.cfg.Peers.Self()), withQuotas)
}
