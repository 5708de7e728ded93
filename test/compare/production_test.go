package main

import (
	"encoding/xml"
	"strings"
	"testing"
)

func TestPercentileIsTheNearestRank(t *testing.T) {
	r := &turnResult{Latencies: [][2]int64{{1000, 500}, {2000, 990}, {30_000, 999}, {4_000_000, 1000}}}
	for p, want := range map[float64]float64{50: 1, 50.1: 2, 99: 2, 99.9: 30, 99.99: 4000, 100: 4000} {
		if got := r.percentile(p); got != want {
			t.Errorf("p%v is %v ms, want %v", p, got, want)
		}
	}
}

func TestChartOfAnIncompleteRun(t *testing.T) {
	svg := drawPercentiles("a < b", []panel{
		{"both", map[string]*turnResult{"Whippet": {Latencies: [][2]int64{{420, 1}}}, "Kafka": {Latencies: [][2]int64{{2_500_000, 1}}}}},
		{"no records", map[string]*turnResult{"Kafka": {}}},
		{"not run", nil},
	})
	if err := xml.Unmarshal(svg, new(struct{})); err != nil {
		t.Error(err)
	}
	for text, want := range map[string]bool{">0.42 ms<": true, ">2.5 s<": true, ">0.1 ms<": true, ">10 s<": true, "NaN": false, "Inf": false} {
		if strings.Contains(string(svg), text) != want {
			t.Errorf("the chart has %q: %v", text, !want)
		}
	}
}
