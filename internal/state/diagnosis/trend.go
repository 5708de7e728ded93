package diagnosis

import (
	"maps"
	"slices"
	"time"
)

// rateWindow is the time over which current rates are averaged.
const rateWindow = time.Minute

// Trend says whether a group is catching up. It is a response of the HTTP API, and nodes exchange it.
type Trend struct {
	State string `json:"state"`
	// The rates are in records per second, and nil if the state is unknown.
	ConsumeRate    *float64   `json:"consume_rate"`
	ProduceRate    *float64   `json:"produce_rate"`
	CatchUpSeconds *uint64    `json:"catch_up_seconds"`
	Lag            []LagPoint `json:"lag"` // oldest first
}

// LagPoint is the lag of a group some microseconds ago.
type LagPoint struct {
	Age      int64  `json:"age"`
	Messages uint64 `json:"messages"`
}

// UnknownTrend is the trend of a group without a history.
func UnknownTrend() Trend { return Trend{State: "unknown", Lag: []LagPoint{}} }

// before returns the sample that is nearest to some time before the last one. Samples are not exactly GroupInterval apart.
func (p *Progress) before(d time.Duration) point { return p.at(p.seen.Add(GroupInterval/2 - d)) }

// rates returns records per second in a window that ends at the last sample.
func (p *Progress) rates(window time.Duration) (consumed, produced float64) {
	window = max(GroupInterval, min(window, p.length()))
	from, to := p.before(window), p.before(0)
	return float64(to.offset-from.offset) / window.Seconds(), float64(to.end-min(to.end, from.end)) / window.Seconds()
}

// Trend sums up the group's topics.
func (g Group) Trend(now time.Time) Trend {
	t, length, age, overdue := UnknownTrend(), groupSpan, staleAfter, false
	topics := slices.DeleteFunc(slices.Collect(maps.Values(g.Topics)), func(p Progress) bool { return p.phase == dormant })
	var consumed, produced float64
	for _, p := range topics {
		c, w := p.rates(rateWindow)
		consumed, produced, overdue = consumed+c, produced+w, overdue || p.slowest().overdue
		length, age = min(length, p.length().Round(GroupInterval)), min(age, now.Sub(p.seen))
	}
	if len(topics) == 0 || length < 2*GroupInterval {
		return t
	}
	for back := length; back >= 0; back -= GroupInterval {
		sum := LagPoint{Age: (age + back).Microseconds()}
		for _, p := range topics {
			sum.Messages += p.before(back).totalLag()
		}
		t.Lag = append(t.Lag, sum)
	}
	var lag uint64 // readable
	for _, p := range topics {
		lag += p.before(0).lag
	}
	t.State, t.ConsumeRate, t.ProduceRate = "keeping_up", &consumed, &produced
	switch {
	case lag == 0:
		t.State = "caught_up"
	case !overdue:
	case consumed == 0:
		t.State = "stalled"
	case consumed > 1.05*produced:
		t.State, t.CatchUpSeconds = "catching_up", new(uint64(float64(lag)/(consumed-produced)))
	case consumed < 0.95*produced:
		t.State = "falling_behind"
	}
	return t
}
