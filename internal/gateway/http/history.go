package http

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/admin/activity"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

const (
	historyInterval = 5 * time.Second
	historySpan     = 15 * time.Minute
	// historyTopics bounds the topics whose lag a sample keeps separately, for users who may read only some topics.
	historyTopics = 128
	// Measuring lag visits every partition of every group. One sample is skipped per lagBudget visits, up to maxSkipped in a row.
	lagBudget  = 2000
	maxSkipped = 9
)

// sampler is the part of [activity.Service] that the history reads.
type sampler interface {
	SampleTraffic(ctx context.Context) []wire.NodeActivity
	SampleLag() (lags []activity.TopicLag, visited int)
}

// history keeps the cluster's traffic and consumer lag of the last 15 minutes in memory, for the console's charts.
type history struct {
	source sampler

	// Only the sampling goroutine uses these.
	counters  []wire.NodeActivity
	countedAt time.Time
	skip      int // lag samples

	mu      sync.Mutex
	traffic []trafficSample // oldest first; elements are never modified
	lag     []lagSample
}

type trafficSample struct {
	at    time.Time
	rates *trafficRates // nil = unknown
}

// trafficRates are those of the whole cluster in one interval.
type trafficRates struct {
	Received  float64  `json:"received"` // messages per second
	Delivered float64  `json:"delivered"`
	Sends     []uint64 `json:"sends"` // cumulative latency histogram

	ReceivedBytes  float64 `json:"received_bytes"` // per second
	DeliveredBytes float64 `json:"delivered_bytes"`
}

type lagSample struct {
	at        time.Time
	total     *uint64             // nil = unknown
	topics    []activity.TopicLag // those with a lag that is unknown or not zero
	truncated bool                // topics omits some of them
}

// run samples until ctx ends.
func (h *history) run(ctx context.Context) {
	ticker := time.NewTicker(historyInterval)
	defer ticker.Stop()
	for {
		h.sampleTraffic(ctx)
		h.sampleLag()
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

func (h *history) sampleTraffic(ctx context.Context) {
	now, counters := time.Now(), h.source.SampleTraffic(ctx)
	if h.counters != nil {
		s := trafficSample{now, ratesBetween(h.counters, counters, now.Sub(h.countedAt))}
		h.mu.Lock()
		h.traffic = append(dropExpired(h.traffic, now), s)
		h.mu.Unlock()
	}
	h.counters, h.countedAt = counters, now
}

func (h *history) sampleLag() {
	if h.skip > 0 {
		h.skip--
		return
	}
	lags, visited := h.source.SampleLag()
	h.skip = min(visited/lagBudget, maxSkipped)
	s := lagSample{at: time.Now(), total: sumLag(lags, func(uint64) bool { return true }), truncated: len(lags) > historyTopics}
	if !s.truncated {
		s.topics = lags
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lag = append(dropExpired(h.lag, s.at), s)
}

func (s trafficSample) time() time.Time { return s.at }
func (s lagSample) time() time.Time     { return s.at }

func dropExpired[S interface{ time() time.Time }](samples []S, now time.Time) []S {
	for len(samples) > 0 && now.Sub(samples[0].time()) >= historySpan {
		samples = samples[1:]
	}
	return samples
}

// ratesBetween adds up the traffic of the reachable nodes. It returns nil if one of them lacks a reading or has restarted, or if they are
// a minority: the others may be serving clients.
func ratesBetween(before, after []wire.NodeActivity, elapsed time.Duration) *trafficRates {
	if len(before) != len(after) || elapsed <= 0 {
		return nil
	}
	var r trafficRates
	reachable := 0
	for i, node := range after {
		if !node.Reachable {
			continue
		}
		reachable++
		old, now := before[i].Figures, node.Figures
		if old == nil || now == nil || before[i].StartCounter != node.StartCounter || len(old.Sends) != len(now.Sends) ||
			now.ReceivedMessages < old.ReceivedMessages || now.DeliveredMessages < old.DeliveredMessages {
			return nil
		}
		r.Received += float64(now.ReceivedMessages-old.ReceivedMessages) / elapsed.Seconds()
		r.Delivered += float64(now.DeliveredMessages-old.DeliveredMessages) / elapsed.Seconds()
		r.ReceivedBytes += float64(now.ReceivedBytes-old.ReceivedBytes) / elapsed.Seconds()
		r.DeliveredBytes += float64(now.DeliveredBytes-old.DeliveredBytes) / elapsed.Seconds()
		r.Sends = append(r.Sends, make([]uint64, max(0, len(now.Sends)-len(r.Sends)))...)
		for k, n := range now.Sends {
			r.Sends[k] += n - min(n, old.Sends[k])
		}
	}
	if 2*reachable <= len(after) {
		return nil
	}
	return &r
}

// sumLag adds up the lag of the selected topics. It returns nil if one of them is unknown.
func sumLag(lags []activity.TopicLag, selected func(topic uint64) bool) *uint64 {
	var total uint64
	for _, l := range lags {
		if !selected(l.Topic) {
			continue
		}
		if l.Unknown {
			return nil
		}
		total += l.Messages
	}
	return &total
}

// historyView is the response. Samples are dated by age, in microseconds, so that the client's clock does not matter.
type historyView struct {
	Interval int64         `json:"interval"`
	Bounds   []uint64      `json:"send_bounds"`
	Traffic  []trafficView `json:"traffic"`
	Lag      []lagView     `json:"lag"`
}

type trafficView struct {
	Age   int64         `json:"age"`
	Rates *trafficRates `json:"rates"`
}

type lagView struct {
	Age      int64   `json:"age"`
	Messages *uint64 `json:"messages"`
}

// view returns what a user with the given permissions may see.
func (h *history) view(may broker.Visibility) historyView {
	h.mu.Lock()
	traffic, lag := h.traffic, h.lag
	h.mu.Unlock()
	if !may.Servers {
		traffic = nil
	}
	if !may.AllTopics && len(may.Topics) == 0 {
		lag = nil
	}
	return historyView{
		Interval: historyInterval.Microseconds(), Bounds: sendBounds(),
		Traffic: each(traffic, func(s *trafficSample) trafficView { return trafficView{time.Since(s.at).Microseconds(), s.rates} }),
		Lag:     each(lag, func(s *lagSample) lagView { return lagView{time.Since(s.at).Microseconds(), s.visibleTo(may)} }),
	}
}

func (s *lagSample) visibleTo(may broker.Visibility) *uint64 {
	switch {
	case may.AllTopics:
		return s.total
	case s.truncated:
		return nil
	}
	return sumLag(s.topics, func(topic uint64) bool { return may.Topics[topic] })
}

func activityHistory(c *call) error {
	if c.g.history == nil {
		return &problem{http.StatusNotImplemented, "feature_unavailable", "the history is recorded only with http.web_ui = true"}
	}
	access, err := c.access()
	if err != nil {
		return err
	}
	return c.json(c.g.history.view(access.Visibility()))
}
