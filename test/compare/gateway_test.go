package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEventsAreJSONOfTheExactSize(t *testing.T) {
	for _, size := range []int{100, 1000} {
		for _, event := range jsonEvents(size) {
			if len(event) != size || !json.Valid(event) {
				t.Fatalf("event of size %d has %d bytes: %s", size, len(event), event)
			}
		}
	}
}

func TestTallyIgnoresOrderButNotSubstitution(t *testing.T) {
	of := func(values ...string) (sum tally) {
		for _, v := range values {
			sum.add([]byte(v))
		}
		return sum
	}
	const a, b = `{"id":"0000000a"}`, `{"id":"0000000b"}`
	if of(a, b) != of(b, a) || of(a, b) == of(a, a) || of(a, b) == of(a, "") {
		t.Errorf("ab %v, ba %v, aa %v", of(a, b), of(b, a), of(a, a))
	}
}

func TestReportSavesEachRow(t *testing.T) {
	var out strings.Builder
	r := report{out: &out, file: filepath.Join(t.TempDir(), "rows.json")}
	both := samples{"Whippet": {1, 30, 3}, "Kafka": {2}}
	for i, c := range []struct {
		metric  metric
		samples samples
		want    string
	}{
		{metric{Name: "rate", Unit: "/s", Min: 1.5}, both, "| 3 | 1kb | rate | 3.00 /s | 2.00 /s | 1.500 | ≥ 1.5: met |\n"},
		{metric{Name: "CPU", Unit: "µs", Max: 0.5}, both, "| 3 | 1kb | CPU | 3.00 µs | 2.00 µs | 1.500 | ≤ 0.5: missed |\n"},
		{metric{Name: "CPU", Unit: "µs", Max: 0.5}, samples{"Kafka": {0.05}}, "| 3 | 1kb | CPU | n/a | 0.0500 µs | n/a |  |\n"},
		{metric{Name: "gain", Unit: "×", Min: 2, Absolute: true}, both, "| 3 | 1kb | gain | 3.00 × | 2.00 × | 1.500 | Whippet ≥ 2: met |\n"},
	} {
		if err := r.add(3, "1kb", c.metric, c.samples); err != nil || !strings.HasSuffix(out.String(), c.want) {
			t.Errorf("error %v, output:\n%s\nwant it to end with:\n%s", err, out.String(), c.want)
		}
		var rows []comparison
		document, _ := os.ReadFile(r.file)
		if err := json.Unmarshal(document, &rows); err != nil || len(rows) != i+1 {
			t.Errorf("the file has %d rows after %d were added: %v", len(rows), i+1, err)
		}
	}
}
