package prometheus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

const (
	shippedAlert = "WhippetGroupBehind"
	// quickAlert is a copy of it that takes 30 seconds in place of each ten minutes.
	quickAlert = "QuickGroupBehind"
)

var poller = testwait.Poller{MinPause: time.Second, MaxPause: 5 * time.Second}

// The steps share a cluster, and each continues where the one before it ends.
func TestMonitoringOfKafkaClients(t *testing.T) {
	rule := readRule(t, shippedAlert)
	s := openShop(t)
	p := startPrometheus(t, s.Cluster, quickCopy(t, rule))

	t.Log("only the stuck group is behind")
	p.awaitFiring(t, quickAlert, 3*time.Minute, "ledger on payments")
	p.await(t, "the busy groups exceed the limit of the series per partition", "max_over_time(whippet_partition_lag_omitted[1m]) > 0")
	if *full {
		p.awaitFiring(t, shippedAlert, 25*time.Minute, "ledger on payments")
	}
	others, err := p.query(t.Context(), `count_over_time(ALERTS{alertname=~".*GroupBehind",alertstate="firing",group!="ledger"}[1h])`)
	must(t, err)
	if len(others) > 0 {
		t.Errorf("an alert has fired for a group that keeps up: %v", others)
	}

	t.Log("the rules and the dashboard work")
	p.checkRules(t)
	p.checkDashboard(t)
	p.await(t, "the busy topic is the largest",
		`topk(1, sum by (topic) (whippet_topic_disk_bytes)) and on (topic) whippet_topic_disk_bytes{topic="clicks"}`)

	t.Log("a finding of the health check raises an alert")
	s.runCLI("topic create fragile --replication-factor 1")
	p.await(t, "the pending alert", `ALERTS{alertname="WhippetHealthWarning",finding="one_replica"}`)

	t.Log("the stuck group continues, and the one that has left a topic stops")
	must(t, s.ledger.CommitRecords(t.Context(), s.unread))
	s.billing.Close()
	p.awaitFiring(t, quickAlert, 3*time.Minute, "billing on orders-v1")

	t.Log("the runbook's command ends that alert")
	command := regexp.MustCompile("`whippet (group offset-delete [^`]*)`").FindStringSubmatch(rule.Annotations.Description)
	if command == nil {
		t.Fatal("the runbook does not name the command")
	}
	s.runCLI(strings.NewReplacer("GROUP", "billing", "TOPIC", "orders-v1").Replace(command[1]))
	p.awaitFiring(t, quickAlert, time.Minute)
	p.awaitFiring(t, shippedAlert, time.Minute)
}

type rule struct {
	Alert, Expr, For string
	Annotations      struct{ Description string }
}

type ruleGroup struct {
	Name  string
	Rules []rule
}

type ruleFile struct{ Groups []ruleGroup }

func readRule(t *testing.T, name string) rule {
	text, err := os.ReadFile(monitoring + "alerts.yaml")
	must(t, err)
	var file ruleFile
	must(t, yaml.Unmarshal(text, &file))
	rules := file.Groups[0].Rules
	return rules[slices.IndexFunc(rules, func(r rule) bool { return r.Alert == name })]
}

func quickCopy(t *testing.T, r rule) []byte {
	age, found := strings.CutSuffix(r.Expr, "> 600")
	if !found {
		t.Fatalf("%s has another threshold: %s", r.Alert, r.Expr)
	}
	text, err := yaml.Marshal(ruleFile{[]ruleGroup{{"quick", []rule{{Alert: quickAlert, Expr: age + "> 30", For: "30s"}}}}})
	must(t, err)
	return text
}

// awaitFiring waits until an alert fires for exactly these groups and topics.
func (p prometheus) awaitFiring(t *testing.T, alert string, limit time.Duration, want ...string) {
	t.Helper()
	must(t, poller.Until(t.Context(), limit, fmt.Sprintf("%s fires for %q", alert, want), func(ctx context.Context) error {
		firing, err := p.query(ctx, fmt.Sprintf(`ALERTS{alertname=%q,alertstate="firing"}`, alert))
		var got []string
		for _, s := range firing {
			got = append(got, s.Metric["group"]+" on "+s.Metric["topic"])
		}
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("it fires for %q", got)
		}
		return err
	}))
}

// await waits until a query returns a number, which Grafana would draw.
func (p prometheus) await(t *testing.T, what, expr string) {
	t.Helper()
	err := poller.Until(t.Context(), 30*time.Second, what, func(ctx context.Context) error {
		samples, err := p.query(ctx, expr)
		if err == nil && !slices.ContainsFunc(samples, func(s sample) bool { return s.Value[1] != "NaN" }) {
			return errors.New("no data: " + expr)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func (p prometheus) checkRules(t *testing.T) {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError, State string }
		}
	}
	must(t, p.get(t.Context(), "rules", &data))
	count := 0
	for _, g := range data.Groups {
		for _, r := range g.Rules {
			count++
			if r.Health != "ok" {
				t.Errorf("the rule %s is %s: %s", r.Name, r.Health, r.LastError)
			}
			if r.State != "inactive" {
				t.Logf("%s is %s", r.Name, r.State)
			}
		}
	}
	t.Logf("%d rules were evaluated", count)
}

func (p prometheus) checkDashboard(t *testing.T) {
	text, err := os.ReadFile(monitoring + "dashboard.json")
	must(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	must(t, json.Unmarshal(text, &dashboard))
	variables := strings.NewReplacer("$job", "whippet", "$__rate_interval", "30s")
	count := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			count++
			p.await(t, "the panel "+panel.Title, variables.Replace(target.Expr))
		}
	}
	t.Logf("%d queries of the dashboard were run", count)
}

func (s *shop) runCLI(arguments string) {
	binary, err := harness.Binary("")
	must(s.t, err)
	cmd := exec.CommandContext(s.t.Context(), binary, strings.Fields(arguments)...)
	cmd.Env = []string{
		"HOME=" + s.t.TempDir(), "WHIPPET_KEYRING=off",
		"WHIPPET_CONNECT=iggy://" + harness.Username + ":" + harness.Password + "@" + s.Node(0).Addr(),
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("whippet %s: %v\n%s", arguments, err, out)
	}
}
