// Package telemetry exports logs and metrics to a collector, with OTLP over HTTP in the JSON encoding.
package telemetry

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/pace"
)

const (
	// kept is how many lines wait for the collector at most; more are dropped.
	kept = 4096
	// atOnce is how many lines one request has at most.
	atOnce = 512
	// pause is how long a line waits for others.
	pause = time.Second
)

// Config of an Exporter.
type Config struct {
	Service, Instance string // the node's name
	Version           string
	Logs, Metrics     string // URLs; "" = these are not sent
	Interval          time.Duration

	LogsHeaders, MetricsHeaders map[string]string
	Attributes                  map[string]string // of the resource, besides the service's
	Timeout                     time.Duration     // of a request; 0 = 10 s
	Gzip                        bool
	TLS                         *tls.Config // nil = the system's CAs
}

// Exporter sends logs and metrics. It never blocks its callers: while the collector does not respond, lines are dropped.
type Exporter struct {
	cfg      Config
	resource resource
	began    time.Time
	client   *client
	lines    chan logRecord
	dropped  atomic.Uint64
	local    *slog.Logger // for the exporter's own errors

	stop    context.CancelFunc
	running sync.WaitGroup
}

// New starts an exporter of log lines. local gets what it has to say itself.
func New(cfg Config, local slog.Handler) *Exporter {
	e := &Exporter{
		cfg: cfg, began: time.Now(), client: newClient(cfg), lines: make(chan logRecord, kept), local: slog.New(local),
		resource: newResource(cfg),
	}
	var ctx context.Context
	ctx, e.stop = context.WithCancel(context.Background())
	if cfg.Logs != "" {
		e.running.Go(func() { e.sendLines(ctx) })
	}
	return e
}

func newResource(cfg Config) (r resource) {
	all := map[string]string{"service.instance.id": cfg.Instance, "service.version": cfg.Version}
	maps.Copy(all, cfg.Attributes)
	all["service.name"] = cfg.Service
	for _, key := range slices.Sorted(maps.Keys(all)) {
		r.Attributes = append(r.Attributes, text(key, all[key]))
	}
	return r
}

// Gather exports metrics until stop is called. stop waits for a collection in progress to finish.
func (e *Exporter) Gather(from prometheus.Gatherer) (stop func()) {
	if e.cfg.Metrics == "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		failing := false
		for clock.Sleep(ctx, e.cfg.Interval) {
			families, err := from.Gather()
			if err == nil {
				// Not retried: the values are cumulative, so the next export includes these.
				request := metricsRequest{[]resourceMetrics{{e.resource, []scopeMetrics{{scope, convert(families, e.began)}}}}}
				err = e.client.post(ctx, e.cfg.Metrics, e.cfg.MetricsHeaders, request)
			}
			if ctx.Err() == nil {
				e.tell(&failing, "metrics", e.cfg.Metrics, err)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// Close sends the lines that wait, once, and ends the exporter.
func (e *Exporter) Close() {
	e.stop()
	e.running.Wait()
	e.client.http.CloseIdleConnections()
}

// tell logs when the collector starts failing, and when it recovers.
func (e *Exporter) tell(failing *bool, what, url string, err error) {
	if (err != nil) == *failing {
		return
	}
	if *failing = err != nil; *failing {
		e.local.Warn("telemetry: the collector is not accepting "+what, "endpoint", RedactURL(url), "error", err)
	} else {
		e.local.Info("telemetry: the collector is accepting "+what+" again", "endpoint", RedactURL(url), "dropped_lines", e.dropped.Swap(0))
	}
}

func (e *Exporter) sendLines(ctx context.Context) {
	failing := false
	for ended := false; !ended; {
		ended = ctx.Err() != nil // then this is the last round: the newest lines tell how the node ended
		if batch := e.collect(ctx); len(batch) > 0 {
			e.exportLines(ctx, batch, &failing)
		}
	}
}

// exportLines delivers a batch. It is dropped when the collector refuses it, or stays unavailable for maxRetryTime.
func (e *Exporter) exportLines(ctx context.Context, batch []logRecord, failing *bool) {
	request := logsRequest{[]resourceLogs{{e.resource, []scopeLogs{{scope, batch}}}}}
	deadline := time.Now().Add(maxRetryTime)
	for attempt := 0; ; attempt++ {
		backoff := pace.Backoff(attempt, pause, maxBackoff)
		err := e.client.post(context.WithoutCancel(ctx), e.cfg.Logs, e.cfg.LogsHeaders, request)
		e.tell(failing, "log lines", e.cfg.Logs, err)
		var rejected *rejectedError
		var transient *transientError
		switch {
		case err == nil:
		case errors.As(err, &rejected):
			e.dropped.Add(uint64(rejected.items))
		case errors.As(err, &transient) && time.Now().Before(deadline) && clock.Sleep(ctx, transient.retryDelay(backoff)):
			continue
		default:
			e.dropped.Add(uint64(len(batch)))
		}
		return
	}
}

// collect waits for a line, and briefly for more. When ctx is done it returns the lines that are queued.
func (e *Exporter) collect(ctx context.Context) (some []logRecord) {
	var due <-chan time.Time
	for len(some) < atOnce {
		select {
		case r := <-e.lines:
			if some = append(some, r); due == nil {
				due = time.After(pause)
			}
		case <-due:
			return some
		case <-ctx.Done():
			if len(e.lines) == 0 {
				return some
			}
		}
	}
	return some
}

// Handler returns a handler that passes lines to next, and also exports them. replace is as in slog.HandlerOptions.
func (e *Exporter) Handler(next slog.Handler, replace func([]string, slog.Attr) slog.Attr) slog.Handler {
	return &handler{Handler: next, to: e, replace: replace}
}

type handler struct {
	slog.Handler

	to      *Exporter
	replace func([]string, slog.Attr) slog.Attr
	attrs   []attribute
	prefix  string // of open groups
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	rec := logRecord{
		Time: nanoseconds(r.Time), Severity: max(1, int(r.Level)+9), SeverityText: r.Level.String(), Body: value{String: new(r.Message)},
		Attributes: append([]attribute(nil), h.attrs...),
	}
	r.Attrs(func(a slog.Attr) bool {
		rec.Attributes = h.add(rec.Attributes, h.prefix, a)
		return true
	})
	select {
	case h.to.lines <- rec:
	default:
		h.to.dropped.Add(1)
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	next := *h
	next.Handler, next.attrs = h.Handler.WithAttrs(attrs), append([]attribute(nil), h.attrs...)
	for _, a := range attrs {
		next.attrs = h.add(next.attrs, h.prefix, a)
	}
	return &next
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	next := *h
	next.Handler = h.Handler.WithGroup(name)
	next.prefix += name + "."
	return &next
}

// add appends an attribute; those of groups get the group's name in front.
func (h *handler) add(to []attribute, prefix string, a slog.Attr) []attribute {
	a.Value = a.Value.Resolve()
	if a.Value.Kind() == slog.KindGroup {
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, b := range a.Value.Group() {
			to = h.add(to, prefix, b)
		}
		return to
	}
	if h.replace != nil {
		a = h.replace(nil, a)
	}
	if a.Equal(slog.Attr{}) {
		return to
	}
	v := value{}
	switch a.Value.Kind() {
	case slog.KindBool:
		v.Bool = new(a.Value.Bool())
	case slog.KindInt64:
		v.Int = new(strconv.FormatInt(a.Value.Int64(), 10))
	case slog.KindFloat64:
		v.Double = new(number(a.Value.Float64()))
	default:
		v.String = new(a.Value.String())
	}
	return append(to, attribute{prefix + a.Key, v})
}
