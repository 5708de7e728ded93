package main

import (
	"strings"
	"testing"
)

func TestIggyTableComparesWithTheBestEarlierRelease(t *testing.T) {
	table := iggyTable([]iggyRow{{Nodes: 1, Workload: "w", Results: map[string][]iggyResult{
		columnWhippet: {{Rate: 100, CPU: 30}},
		columnIggy:    {{Rate: 400, CPU: 10}},
		"first":       {{Rate: 80, CPU: 20}},
		"last":        {{Rate: 200, CPU: 30}},
	}}})
	for _, want := range []string{"| 100 | 0.25 | 0.50 (last) |", "| 30.0 | 3.00 | 1.50 (first) |"} {
		if !strings.Contains(table, want) {
			t.Errorf("%q is missing from\n%s", want, table)
		}
	}
}

func TestIggyReportMustHaveAllMessages(t *testing.T) {
	report := []byte(`{"group_metrics": [{"summary": {"total_throughput_messages_per_second": 7}}],
		"individual_metrics": [{"summary": {"total_messages": 4}}, {"summary": {"total_messages": 5}}]}`)
	result, err := parseIggyReport(report, 9)
	if err != nil || result.Rate != 7 {
		t.Errorf("got %+v, %v", result, err)
	}
	_, err = parseIggyReport(report, 10)
	if err == nil || !strings.Contains(err.Error(), "9 of 10") {
		t.Errorf("with a missing message: %v", err)
	}
}
