package bench

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestLabelsLeaveJSONUnchanged(t *testing.T) {
	t.Parallel()
	figures := []Metric{newMetric("CPU, 3 clients that only ask", 1, "cores", 0, 0)}
	if got := MetricsTable(figures).Rows[0][0]; got != "CPU, 3 idle polling clients" {
		t.Errorf("label %q", got)
	}
	if doc, err := json.Marshal(figures); err != nil || !strings.Contains(string(doc), `"what":"CPU, 3 clients that only ask"`) {
		t.Errorf("JSON %s, error %v", doc, err)
	}
}
