package telemetry

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// collector is an end of OTLP that keeps what it gets.
func collector(t *testing.T, status func() int) (url string, requests <-chan string) {
	t.Helper()
	got := make(chan string, 100)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil || !json.Valid(b) || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("%v: %s", err, b)
		}
		if code := status(); code != http.StatusOK {
			http.Error(w, "busy", code)
			return
		}
		got <- string(b)
	}))
	t.Cleanup(s.Close)
	return s.URL, got
}

func always() int { return http.StatusOK }

func next(t *testing.T, requests <-chan string) string {
	t.Helper()
	select {
	case r := <-requests:
		return r
	case <-time.After(20 * time.Second):
		t.Fatal("nothing was sent")
		return ""
	}
}

func TestLines(t *testing.T) {
	url, requests := collector(t, always)
	var local bytes.Buffer
	plain := slog.NewTextHandler(&local, nil)
	e := New(Config{Service: "orders", Instance: "a", Version: "1", Logs: url}, plain)
	log := slog.New(e.Handler(plain, func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "secret" {
			return slog.Attr{}
		}
		return a
	}))
	log.With("stream", 7).WithGroup("request").Warn("late", "name", "x", "secret", "y", "took", 1.5, "ok", true, slog.Group("who", "id", 3))
	log.Debug("not logged here, and not there")
	log.Error("the end", "error", errors.New("gone"))
	e.Close()
	got := next(t, requests)
	for _, want := range []string{
		`{"key":"service.name","value":{"stringValue":"orders"}}`, `{"key":"service.instance.id","value":{"stringValue":"a"}}`,
		`"severityNumber":13,"severityText":"WARN","body":{"stringValue":"late"},"attributes":[{"key":"stream","value":{"intValue":"7"}},` +
			`{"key":"request.name","value":{"stringValue":"x"}},{"key":"request.took","value":{"doubleValue":1.5}},` +
			`{"key":"request.ok","value":{"boolValue":true}},{"key":"request.who.id","value":{"intValue":"3"}}]`,
		`"severityNumber":17,"severityText":"ERROR","body":{"stringValue":"the end"},"attributes":[{"key":"error","value":{"stringValue":"gone"}}]`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing in\n%s", want, got)
		}
	}
	if strings.Contains(got, "not there") || !strings.Contains(local.String(), "msg=late") {
		t.Errorf("sent %s\nlocal %s", got, local.String())
	}
}

// TestCollectorIsDown: lines wait while there is room, nobody is held up, and the log tells once.
func TestCollectorIsDown(t *testing.T) {
	var tries atomic.Int32
	url, requests := collector(t, func() int {
		if tries.Add(1) <= 2 {
			return http.StatusServiceUnavailable
		}
		return http.StatusOK
	})
	var local bytes.Buffer
	plain := slog.NewTextHandler(&local, nil)
	e := New(Config{Logs: url}, plain)
	log := slog.New(e.Handler(slog.NewTextHandler(io.Discard, nil), nil))
	for range 3 * kept {
		log.Info("line")
	}
	if e.dropped.Load() < kept {
		t.Errorf("%d lines dropped", e.dropped.Load())
	}
	next(t, requests)
	e.Close()
	if text := local.String(); strings.Count(text, "is not accepting log lines") != 1 || !strings.Contains(text, "503") ||
		strings.Count(text, "is accepting log lines again") != 1 {
		t.Error(text)
	}
}

func TestMetrics(t *testing.T) {
	url, requests := collector(t, always)
	r := prometheus.NewRegistry()
	sent := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "sent_total", Help: "Sent."}, []string{"topic"})
	free := prometheus.NewGauge(prometheus.GaugeOpts{Name: "free"})
	took := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "took", Buckets: []float64{1, 2}})
	r.MustRegister(sent, free, took)
	sent.WithLabelValues("orders").Add(5)
	free.Set(math.NaN())
	for _, v := range []float64{0.5, 1.5, 1.5, 9} {
		took.Observe(v)
	}
	e := New(Config{Metrics: url, Interval: time.Millisecond}, slog.DiscardHandler)
	stop := e.Gather(r)
	got := next(t, requests)
	stop()
	e.Close()
	for _, want := range []string{
		`{"name":"sent_total","description":"Sent.","sum":{"aggregationTemporality":2,"isMonotonic":true,"dataPoints":[{"attributes":[{"key":"topic","value":{"stringValue":"orders"}}]`,
		`"asDouble":5}`, `"asDouble":"NaN"`, `"count":"4","sum":12.5,"bucketCounts":["1","2","1"],"explicitBounds":[1,2]`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing in\n%s", want, got)
		}
	}
}
