package http

import "github.com/whippetmq/whippet/internal/node/broker"

// clock adds the metrics of the node's clock.
func (s series) clock(b *broker.Broker) {
	c, disagrees := b.ClockStatus(), 0.0
	if c.Outvoted {
		disagrees = 1
	}
	s.gauge("whippet_clock_disagrees", "1 if the wall clock differs from most peers by more than a minute. The node then expires nothing.",
		disagrees)
	s.gauge("whippet_clock_skew_seconds", "How far the wall clock is ahead of the median of the peers.", c.Skew.Seconds())
	s.gauge("whippet_clock_expiry_delay_seconds", "How much longer data is kept because the clock has stepped forward.",
		c.ExpiryDelay.Seconds())
}
