package broker

import "time"

// Now returns the node time, which gateways use for timestamps.
func (b *Broker) Now() time.Time { return time.UnixMicro(int64(b.cfg.Clock.Now())) }

// Now is [Broker.Now].
func (a *Access) Now() time.Time { return a.c.b.Now() }
