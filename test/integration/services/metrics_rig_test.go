package services

import (
	"context"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

const metricsToken = "the token of the metrics"

func withMetrics(c *server.Config) {
	fleet.WithKafka(c)
	c.HTTP.Enabled = true
	c.HTTP.MetricsToken = metricsToken
}

func foundWithMetrics(f *fleet.Fleet) {
	for i := 1; i <= 3; i++ {
		f.Start(i, fleet.Founder(i, 3), withMetrics)
	}
	f.Settle()
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// scraped has the lines of the metrics of some nodes.
type scraped []string

func scrapeNodes(f *fleet.Fleet, nodes ...int) (lines scraped) {
	f.T.Helper()
	web := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return f.Dialer()(ctx, to) },
	}}
	for _, i := range nodes {
		req, err := http.NewRequestWithContext(f.T.Context(), http.MethodGet, "http://"+fleet.HostOf(i)+":3000/metrics", http.NoBody)
		noError(f.T, err)
		req.Header.Set("Authorization", "Bearer "+metricsToken)
		resp, err := web.Do(req)
		noError(f.T, err)
		body, err := io.ReadAll(resp.Body)
		noError(f.T, err)
		noError(f.T, resp.Body.Close())
		if resp.StatusCode != http.StatusOK {
			f.T.Fatalf("n%d: status %d: %s", i, resp.StatusCode, body)
		}
		lines = append(lines, strings.Split(string(body), "\n")...)
	}
	return lines
}

// values returns those of a metric's series that have all the labels, which are written like `topic="t"`.
func (s scraped) values(name string, labels ...string) (values []float64) {
	for _, line := range s {
		matches := strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ")
		for _, label := range labels {
			matches = matches && strings.Contains(line, label)
		}
		if matches {
			value, _ := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64)
			values = append(values, value)
		}
	}
	return values
}

func (s scraped) sum(name string, labels ...string) (sum float64) {
	for _, value := range s.values(name, labels...) {
		sum += value
	}
	return sum
}
