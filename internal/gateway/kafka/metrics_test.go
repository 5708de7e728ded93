package kafka_test

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

const metricsToken = "a-token-for-scraping-the-metrics-of-a-test"

func withMetrics(c *server.Config) { c.HTTP.MetricsToken = metricsToken }

// metric returns the value of a series, or 0. The node must have been started withMetrics.
func (n node) metric(series string) float64 {
	req := must(http.NewRequestWithContext(n.ctx, http.MethodGet, n.URL()+"/metrics", nil))
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+metricsToken)
	resp := must(http.DefaultClient.Do(req))
	defer resp.Body.Close()
	for line := range strings.Lines(string(must(io.ReadAll(resp.Body)))) {
		if value, ok := strings.CutPrefix(line, series+" "); ok {
			return must(strconv.ParseFloat(strings.TrimSpace(value), 64))
		}
	}
	return 0
}

func TestOperatorsSeeKafkaClients(t *testing.T) {
	n := start(t, withMetrics)
	c := n.dial()
	c.mustCreate("t", 1)
	records := batch(nil, "a", "b", "c")
	c.produce("t", records)
	c.fetch(fetchRequest("t", 1000, 0))
	c.fetch(fetchRequest("t", 1000, 3))
	for series, want := range map[string]int{
		`whippet_kafka_request_duration_seconds_count{api="Produce"}`: 1,
		`whippet_kafka_request_duration_seconds_count{api="Fetch"}`:   2,

		"whippet_received_messages_total": 3, "whippet_delivered_messages_total": 3, "whippet_delivered_bytes_total": len(records),
	} {
		if got := n.metric(series); got != float64(want) {
			t.Errorf("%s is %v, want %d", series, got, want)
		}
	}
	clients := must(n.iggy().Clients(n.ctx))
	i := slices.IndexFunc(clients, func(listed wire.Client) bool { return listed.Address == c.LocalAddr().String() })
	if i < 0 || clients[i].Transport.String() != "Kafka" {
		t.Errorf("the connection is not listed as Kafka: %+v", clients)
	}
}
