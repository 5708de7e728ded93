package gateway

import (
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// Limits are the limits that the stream listeners of a node share, whatever their protocol.
type Limits struct {
	Bodies BodyBudget
	// MaxConnections is the number of connections; 0 = no limit.
	MaxConnections int
	// Refused, if not nil, is called for each connection beyond that.
	Refused func()

	connections atomic.Int64
}

// NewLimits returns the limits of a node.
func NewLimits(accounts *memory.Accounts, maxConnections int) *Limits {
	return &Limits{Bodies: BodyBudget{Account: &accounts[memory.Bodies]}, MaxConnections: maxConnections}
}

// AddConnection counts a new connection. It returns false, and counts nothing, if the limit is reached.
func (l *Limits) AddConnection() bool {
	if n := l.connections.Add(1); l.MaxConnections > 0 && n > int64(l.MaxConnections) {
		l.RemoveConnection()
		if l.Refused != nil {
			l.Refused()
		}
		return false
	}
	return true
}

// RemoveConnection undoes AddConnection.
func (l *Limits) RemoveConnection() { l.connections.Add(-1) }
