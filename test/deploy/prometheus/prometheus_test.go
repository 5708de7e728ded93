// Package prometheus tests deploy/monitoring with a real Prometheus, which scrapes three real nodes: make test-prometheus.
package prometheus

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testport"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

const (
	monitoring   = "../../../deploy/monitoring/"
	metricsToken = "the token with which Prometheus scrapes"
)

var (
	program = flag.String("prometheus", "", "run the tests with this binary of Prometheus")
	full    = flag.Bool("full", false, "also wait until the shipped WhippetGroupBehind fires, which takes 20 minutes")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *program == "" {
		fmt.Println("skipped: run make test-prometheus")
		return
	}
	harness.Main(m)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// prometheus is the address of a running server.
type prometheus string

const configuration = `global: {scrape_interval: 5s, scrape_timeout: 5s, evaluation_interval: 5s}
rule_files: [%q, %q]
scrape_configs:
  - job_name: whippet
    authorization: {credentials: %q}
    static_configs: [{targets: [%s]}]
`

// startPrometheus loads the shipped rules, and a file with further ones.
func startPrometheus(t *testing.T, c *harness.Cluster, moreRules []byte) prometheus {
	dir := t.TempDir()
	shipped, err := filepath.Abs(monitoring + "alerts.yaml")
	must(t, err)
	var targets []string
	for _, n := range c.Nodes() {
		targets = append(targets, strconv.Quote(n.HTTPAddr()))
	}
	config := fmt.Appendf(nil, configuration, shipped, "more.yaml", metricsToken, strings.Join(targets, ", "))
	must(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), config, 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "more.yaml"), moreRules, 0o600))

	address := testport.Reserve(t)
	cmd := exec.CommandContext(t.Context(), *program, "--config.file=prometheus.yml", "--storage.tsdb.path=data",
		"--web.listen-address="+address, "--log.level=warn")
	cmd.Dir = dir
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context has killed it

	p := prometheus(address)
	harness.Eventually(t, harness.Patience, "Prometheus scrapes all nodes", func(ctx context.Context) error {
		up, err := p.query(ctx, "up == 1")
		if err == nil && len(up) != len(targets) {
			return fmt.Errorf("%d nodes are up", len(up))
		}
		return err
	})
	return p
}

// get decodes the data of a response of the API.
func (p prometheus) get(ctx context.Context, path string, data any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+string(p)+"/api/v1/"+path, http.NoBody)
	if err != nil {
		return err
	}
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	reply := struct {
		Error string
		Data  any
	}{Data: data}
	err = json.NewDecoder(resp.Body).Decode(&reply)
	if err == nil && reply.Error != "" {
		return fmt.Errorf("prometheus: %s", reply.Error)
	}
	return err
}

type sample struct {
	Metric map[string]string
	Value  [2]any // the time, and the value as a string
}

func (p prometheus) query(ctx context.Context, expr string) ([]sample, error) {
	var data struct{ Result []sample }
	err := p.get(ctx, "query?query="+url.QueryEscape(expr), &data)
	return data.Result, err
}
