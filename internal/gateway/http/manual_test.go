package http_test

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/whippetmq/whippet/internal/testkit/testdoc"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

func TestManualIsCurrent(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	t.Parallel()
	testdoc.Check(t, "reference/alerts.md", "deploy/monitoring/alerts.yaml", renderAlerts(t))
	families := allMetrics(t)
	for _, section := range metricSections {
		text, pattern := testdoc.Header("Metric", "Type", "Labels", "Description"), regexp.MustCompile(section.pattern)
		for _, name := range slices.Sorted(maps.Keys(families)) {
			if f := families[name]; pattern.MatchString(name) {
				text += testdoc.Row(testdoc.Code(name), strings.ToLower(f.GetType().String()), renderLabels(f), testdoc.Escape(f.GetHelp()))
				delete(families, name)
			}
		}
		testdoc.Check(t, "reference/metrics.md", "the metrics in internal/gateway/http: "+section.name, text)
	}
	for name := range families {
		t.Errorf("%s matches none of metricSections", name)
	}
}

// A metric is in the first section that matches its name.
var metricSections = []struct{ name, pattern string }{
	{"Tiered storage", "_tiered_"},
	{"Mirrors", "_mirror_"},
	{"Queues", "_queue_"},
	{"Compaction", "_compaction_"},
	{"Fetching from followers", "_rack_"},
	{"Transactions", "_transaction|_blocked_"},
	{"Consumer lag", "_lag_"},
	{"Topics", "_topic_"},
	{"Memory", "_memory_"},
	{"Disk", "_(disk|flush|journal|scrub|segments?)_"},
	{"Security", "_(certificate|sign_ins|audit|authorization|quota)_"},
	{"Health", "_(health|ready|replicas|under_replicated|offline|unreachable|fault|metadata_leader|elections|clock|build|recent_crashes)"},
	{"Placement", "_(move|nodes|primaries|copy)"},
	{"Traffic", "_(received|delivered|request|compression|polls|sends|sessions|reads)|^[a-z]+$"},
}

// allMetrics scrapes a node that uses every feature. Some metrics exist only then, so it waits for each name in the package's source.
func allMetrics(t *testing.T) map[string]*dto.MetricFamily {
	wanted, literal := []string{`protocol="kafka"`}, regexp.MustCompile(`"(whippet_\w+)"`)
	files, _ := filepath.Glob("*.go")
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		for _, line := range testdoc.Lines(t, file, "//", "") {
			if m := literal.FindStringSubmatch(line.Text); m != nil {
				wanted = append(wanted, "# HELP "+m[1]+" ")
			}
		}
	}
	var body []byte
	scraper := inUse(t, useKafka(t), useMirror(t), useTiering(t), useQueue(t))
	for _, text := range wanted {
		testwait.For(t, text+"(this test must use the metric's feature)", func() bool {
			if !bytes.Contains(body, []byte(text)) {
				body = scraper.want(200, "GET /metrics", "").body
			}
			return bytes.Contains(body, []byte(text))
		})
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(families, func(name string, _ *dto.MetricFamily) bool {
		return strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_")
	})
	return families
}

// enumerated are the labels of which a node always exports all values.
var enumerated = []string{"condition", "event", "fault", "from", "outcome", "quota", "state"}

func renderLabels(f *dto.MetricFamily) string {
	values := map[string][]string{}
	for _, m := range f.GetMetric() {
		for _, l := range m.GetLabel() {
			values[l.GetName()] = append(values[l.GetName()], l.GetValue())
		}
	}
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		label := testdoc.Code(name)
		if slices.Contains(enumerated, name) {
			label += " (" + strings.Join(values[name], ", ") + ")"
		}
		labels = append(labels, label)
	}
	return strings.Join(labels, ", ")
}

func renderAlerts(t *testing.T) (text string) {
	page := regexp.MustCompile(`docs/([\w/-]+\.md(#[\w-]+)?)`)
	for _, r := range readAlerts(t) {
		if r.Annotations.Description == "" {
			t.Errorf("%s needs a description with its cause and remedy", r.Alert)
		}
		delay := "at once"
		if r.For != "" {
			delay = "after " + r.For
		}
		text += fmt.Sprintf("## %s\n\n%s\nSeverity: %s. It fires %s:\n\n```promql\n%s\n```\n\n",
			r.Alert, page.ReplaceAllString(r.Annotations.Description, "[$1](../$1)"), r.Labels.Severity, delay, r.Expr)
	}
	return text
}
