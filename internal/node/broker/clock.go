package broker

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// Now returns the node time, which gateways use for timestamps.
func (b *Broker) Now() time.Time { return time.UnixMicro(int64(b.cfg.Clock.Now())) }

// ClockStatus describes the node's clock.
func (b *Broker) ClockStatus() clock.Status { return b.cfg.Clock.Status() }

// Now is [Broker.Now].
func (a *Access) Now() time.Time { return a.c.b.Now() }
