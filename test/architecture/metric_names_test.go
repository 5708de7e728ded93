package architecture

import (
	"regexp"
	"strings"
	"testing"
)

// The reference is generated from the metrics of a running node.
func TestMonitorPageNamesOnlyExistingMetrics(t *testing.T) {
	reference := string(read(t, "docs/reference/metrics.md"))
	names := regexp.MustCompile(`\bwhippet_[a-z_]+`).FindAllString(string(read(t, "docs/operations/monitor.md")), -1)
	if len(names) == 0 {
		t.Fatal("the page names no metric")
	}
	for _, name := range names {
		if !strings.Contains(reference, "\n| `"+name+"` |") {
			t.Errorf("docs/operations/monitor.md names %s, which is not in docs/reference/metrics.md", name)
		}
	}
}
