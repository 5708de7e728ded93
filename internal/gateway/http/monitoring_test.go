package http_test

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v4"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
)

const monitoring = "../../../deploy/monitoring/"

type alert struct {
	Alert, Expr, For string
	Labels           struct{ Severity string }
	Annotations      struct{ Description string }
}

// A chart can read only its own files.
func TestChartHasTheSameAlerts(t *testing.T) {
	const inChart = monitoring + "../helm/whippet/alerts.yaml"
	original, err := os.ReadFile(monitoring + "alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	copied, err := os.ReadFile(inChart)
	if err != nil || string(copied) != string(original) {
		t.Errorf("copy deploy/monitoring/alerts.yaml to deploy/helm/whippet: they differ (%v)", err)
	}
}

func readAlerts(t *testing.T) (alerts []alert) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alert } }
	b, err := os.ReadFile(monitoring + "alerts.yaml")
	if err == nil {
		err = yaml.Unmarshal(b, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		alerts = append(alerts, g.Rules...)
	}
	return alerts
}

// panels are the expressions of the dashboard, by the titles of their panels.
func panels(t *testing.T) map[string]string {
	t.Helper()
	var file struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	b, err := os.ReadFile(monitoring + "dashboard.json")
	if err == nil {
		err = json.Unmarshal(b, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	exprs := map[string]string{}
	for _, p := range file.Panels {
		for _, x := range p.Targets {
			exprs[p.Title] += x.Expr + "\n"
		}
	}
	return exprs
}

var (
	selector = regexp.MustCompile(`\b((?:whippet|process|go)_\w+)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)(=~|!=|!~|=)"([^"]*)"`)
)

// useKafka produces a record, opens a transaction and commits an offset, so that the Kafka gateway's series exist.
func useKafka(t *testing.T) func(*whippettest.Server) {
	return func(srv *whippettest.Server) {
		c, err := kgo.NewClient(kgo.SeedBrokers(srv.KafkaAddr()), kgo.AllowAutoTopicCreation())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: []byte("hello")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		leaveOpen(t, srv, "t")
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Group = "g"
		commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "events", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}
		if reply, err := commit.RequestWith(t.Context(), c); err != nil || reply.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("commit: %+v, %v", reply, err)
		}
	}
}

// An alert on a name that no node has would never fire, and nobody would notice.
func TestMonitoringNamesWhatThereIs(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	t.Parallel()
	scraper := inUse(t, useKafka(t), useMirror(t), useTiering(t), useQueue(t))
	var text string
	testwait.For(t, "the health check that the first scrape starts", func() bool {
		text = "\n" + string(scraper.want(200, "GET /metrics", "").body)
		return strings.Contains(text, "whippet_health_findings")
	})
	has := func(name, label, value string) bool {
		for line := range strings.Lines(text) {
			if (strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ")) && (label == "" || strings.Contains(line, label+`="`+value+`"`)) {
				return true
			}
		}
		return false
	}
	rules, shown := map[string]string{}, panels(t)
	for _, a := range readAlerts(t) {
		rules[a.Alert] = a.Expr
	}
	if len(rules) == 0 || len(shown) == 0 {
		t.Fatalf("%d alerts, %d panels", len(rules), len(shown))
	}
	for _, exprs := range []map[string]string{rules, shown} {
		for title, expr := range exprs {
			for _, s := range selector.FindAllStringSubmatch(expr, -1) {
				if !has(s[1], "", "") {
					t.Errorf("%s: there is no %s", title, s[1])
				}
				for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
					for value := range strings.SplitSeq(m[3], "|") {
						if m[1] != "job" && !has(s[1], m[1], value) { // Prometheus adds the job
							t.Errorf("%s: there is no %s with %s %q", title, s[1], m[1], value)
						}
					}
				}
			}
		}
	}
}

// Each cluster has a job of its own, and a healthy cluster must not hide the alerts of another.
func TestAlertsKeepClustersApart(t *testing.T) {
	aggregation := regexp.MustCompile(`\b(?:sum|min|max|avg|count)\b(?: by \(([^)]*)\))?`)
	for _, a := range readAlerts(t) {
		for _, m := range matcher.FindAllStringSubmatch(a.Expr, -1) {
			if m[1] == "job" && (m[2] != "=~" || !regexp.MustCompile("^(?:"+m[3]+")$").MatchString("whippet-standby")) {
				t.Errorf("%s: %s misses a second cluster", a.Alert, m[0])
			}
		}
		for _, m := range aggregation.FindAllStringSubmatch(a.Expr, -1) {
			if !strings.Contains(m[1], "job") && !strings.Contains(m[1], "instance") {
				t.Errorf("%s: %s merges clusters", a.Alert, m[0])
			}
		}
	}
}
