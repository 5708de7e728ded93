package advice

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/promql"
)

const (
	metricsToken = "the token of the metrics"
	// scrapeInterval is the default of Prometheus.
	scrapeInterval = time.Minute
)

var wholeWaits = flag.Bool("whole-waits", false, "honor each rule's \"for\" also in clusters, where a minute costs ten times more")

// rule is an entry of alerts.yaml.
type rule struct {
	Alert, Expr string
	For         time.Duration
	Annotations struct{ Description string }

	query promql.Query
}

// monitor stands in for Prometheus. It scrapes every node that has ever answered, and evaluates all rules.
type monitor struct {
	fleet   *fleet.Fleet
	rules   map[string]rule
	metrics map[string]bool // those that the rules read
	stop    func()
	// longestWait shortens the rules' durations "for".
	longestWait time.Duration
	history     promql.History // belongs to the goroutine that scrapes

	mu      sync.Mutex
	targets map[int]bool
	since   map[string]map[string]time.Time // of the pending and firing alerts, by rule and labels
	firing  map[string]bool
}

func startMonitor(f *fleet.Fleet, rules map[string]rule, nodes int) *monitor {
	g := task.NewGroup()
	m := &monitor{fleet: f, rules: rules, metrics: map[string]bool{}, stop: g.Close, targets: map[int]bool{}}
	m.longestWait = time.Hour
	if nodes > 1 && !*wholeWaits {
		m.longestWait = 2 * time.Minute
	}
	for _, r := range rules {
		for _, name := range r.query.Metrics {
			m.metrics[name] = true
		}
	}
	m.update(f.T.Context())
	g.Run(func(ctx context.Context) {
		for clock.Sleep(ctx, scrapeInterval) {
			m.update(ctx)
		}
	})
	f.T.Cleanup(g.Close)
	return m
}

func (m *monitor) update(ctx context.Context) {
	scrape := promql.Scrape{At: time.Now(), Metrics: map[string][]promql.Sample{}}
	for node := 1; node <= maxNodes; node++ {
		err := scrape.Add(m.pageOf(ctx, node), map[string]string{"job": "whippet", "instance": fmt.Sprint("n", node)}, m.metrics)
		if err != nil {
			m.fleet.T.Error(err)
		}
	}
	m.history = append(m.history, scrape)
	m.evaluate(scrape.At)
}

// pageOf returns the metrics of a node, with the series "up" if it is a target.
func (m *monitor) pageOf(ctx context.Context, node int) string {
	page, err := m.fetch(ctx, node)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil:
		m.targets[node] = true
		return page + "up 1\n"
	case m.targets[node]:
		return "up 0\n"
	}
	return ""
}

func (m *monitor) fetch(ctx context.Context, node int) (string, error) {
	address := fleet.HostOf(node) + ":3000"
	if !m.fleet.Net.Listening(address) {
		return "", net.ErrClosed
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", http.NoBody)
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+metricsToken)
	response, err := webClient(m.fleet).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %s", response.Status)
	}
	page, err := io.ReadAll(response.Body)
	return string(page), err
}

func webClient(f *fleet.Fleet) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives:  true,
		DisableCompression: true,
		DialContext:        func(ctx context.Context, _, to string) (net.Conn, error) { return f.Dialer()(ctx, to) },
	}}
}

func (m *monitor) evaluate(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.since
	m.since = map[string]map[string]time.Time{}
	m.firing = map[string]bool{}
	for name, r := range m.rules {
		for _, s := range r.query.Eval(m.history) {
			labels := fmt.Sprint(s.Labels)
			since, known := before[name][labels]
			if !known {
				since = now
			}
			if m.since[name] == nil {
				m.since[name] = map[string]time.Time{}
			}
			m.since[name][labels] = since
			if now.Sub(since) >= min(r.For, m.longestWait) {
				m.firing[name] = true
			}
		}
	}
}

// fires reports whether an alert's condition has lasted for as long as its rule demands.
func (m *monitor) fires(alert string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.firing[alert]
}

// isActive reports whether an alert is pending or fires.
func (m *monitor) isActive(alert string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.since[alert] != nil
}

// forget removes the target of a machine that has left the cluster.
func (m *monitor) forget(node int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.targets, node)
}

func (m *monitor) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	text := ""
	for name, active := range m.since {
		for labels := range maps.Keys(active) {
			text += fmt.Sprintf("\n%s %s, firing: %t", name, labels, m.firing[name])
		}
	}
	return text
}
