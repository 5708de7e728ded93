package http

import "github.com/whippetmq/whippet/internal/base/clock"

// clock adds the metrics of the node's clock.
func (s series) clock(c clock.Status) {
	s.gauge("whippet_clock_disagrees", "1 if the wall clock differs from most peers by more than a minute. The node then expires nothing.",
		number(c.Outvoted))
	s.gauge("whippet_clock_skew_seconds", "How far the wall clock is ahead of the median of the peers.", c.Skew.Seconds())
	s.gauge("whippet_clock_expiry_delay_seconds", "How much longer data is kept because the clock has stepped forward.",
		c.ExpiryDelay.Seconds())
}
