package http_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// scraped are metrics by their names with labels.
type scraped map[string]float64

func parse(t *testing.T, text string) scraped {
	t.Helper()
	s := scraped{}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		at := strings.LastIndex(line, " ")
		v, err := strconv.ParseFloat(strings.TrimSpace(line[at+1:]), 64)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		s[line[:at]] = v
	}
	return s
}

const scrapeToken = "nobody's in particular"

// always chooses the same partition.
type always uint32

func (a always) Partition(*client.Message, uint32) uint32 { return uint32(a) }

// inUse is a node with a topic of two partitions, three messages in the second, and a group that has passed one of them. Its caller has
// the token for scrapes only.
func inUse(t *testing.T, more ...func(*whippettest.Server)) *caller {
	t.Helper()
	srv := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.HTTP.MetricsToken = scrapeToken }),
		whippettest.WithConfig(withLoopbackProfile(t)), whippettest.WithConfig(func(c *server.Config) {
			cert := testca.New(t, "node")
			c.WebSocket.Enabled, c.WebSocket.TLS = true, config.TLS{Enabled: true, CertFile: cert.CertFile, KeyFile: cert.KeyFile}
		}))
	c, err := client.Connect(t.Context(), srv.ConnectionString())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(c.EnsureTopic(t.Context(), "s", "t", client.TopicConfig{Partitions: 2}))
	must(c.CreateConsumerGroup(t.Context(), "s", "t", "g"))
	p := c.Producer("s", "t", client.WithPartitioner(always(1)))
	for range 3 {
		must(p.Send(t.Context(), client.Message{Payload: []byte("hello")}))
	}
	root := visit(t, srv.URL()).login(whippettest.Username, whippettest.Password)
	root.want(200, "GET /streams/s/topics/t/messages?consumer_id=1&partition_id=1&count=2", "")
	must(nil, c.JoinConsumerGroup(t.Context(), "s", "t", "g"))
	must(nil, c.StoreConsumerOffset(t.Context(), wire.GroupConsumer(wire.Name("g")), "s", "t", 1, 0))
	for _, use := range more {
		use(srv)
	}
	return visit(t, srv.URL()).as(scrapeToken)
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	scraper := inUse(t)
	scraper.want(401, "GET /streams", "")
	scraper.as(scrapeToken+"!").want(401, "GET /metrics", "")
	got := parse(t, string(scraper.want(200, "GET /metrics", "").body))
	for name, want := range map[string]float64{
		"streams": 1, "topics": 1, "partitions": 2, "segments": 2, "messages": 3, "users": 1,
		"whippet_received_messages_total": 3, "whippet_delivered_messages_total": 2, "whippet_refused_sign_ins_total": 2,
		`whippet_request_duration_seconds_count{command="message.send"}`: 3,
		"whippet_primaries": 2, "whippet_metadata_leader": 1, "whippet_elections_total": 3, "whippet_ready": 1,
		`whippet_nodes{state="active"}`: 1, "whippet_under_replicated_partitions": 0, "whippet_moves_running": 0,
		`whippet_replicas{condition="ok"}`: 2, `whippet_replicas{condition="fenced"}`: 0,
		`whippet_group_lag_messages{group="g",stream="s",topic="t"}`:                   2,
		`whippet_partition_lag_messages{group="g",partition="1",stream="s",topic="t"}`: 2,
		`whippet_partition_lag_messages{group="g",partition="0",stream="s",topic="t"}`: 0,
		`whippet_partition_lag_seconds{group="g",partition="0",stream="s",topic="t"}`:  0,
	} {
		if v, there := got[name]; !there || v != want {
			t.Errorf("%s is %v, want %v", name, v, want)
		}
	}
	for _, name := range []string{
		"http_requests_total", "clients", "whippet_received_bytes_total", "whippet_delivered_bytes_total",
		"whippet_disk_free_bytes", "whippet_disk_reserve_bytes",
		`whippet_message_reads_total{from="cache"}`, `whippet_memory_limit_bytes{account="polls"}`, "process_resident_memory_bytes",
		`whippet_partition_lag_seconds{group="g",partition="1",stream="s",topic="t"}`,
	} {
		if got[name] <= 0 {
			t.Errorf("%s is %v", name, got[name])
		}
	}
}
