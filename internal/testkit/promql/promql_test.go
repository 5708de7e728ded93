package promql

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// series have a value for each minute.
var series = map[string][]float64{
	`g{job="a",x="1"}`:     {1, 0, 0, 1, 5},
	`g{job="a",x="2"}`:     {9, 9, 9, 9, 2},
	`g{job="b",x="1"}`:     {8, 6, 4, 2, 0},
	`c{job="a"}`:           {0, 60, 120, 60, 120},
	`h{job="a",le="1"}`:    {0, 0, 0, 0, 10},
	`h{job="a",le="2"}`:    {0, 0, 0, 0, 30},
	`h{job="a",le="+Inf"}`: {0, 0, 0, 0, 40},
}

// The expected values are those of "promtool test rules".
var queries = map[string]string{
	`g{job=~"a|c",x!="1"}`:                     "a/2=2",
	`g{job!~"a"} == 0`:                         "b/1=0",
	`g >= 2 and g < 2 * 2`:                     "a/2=2",
	`sum by (job) (g) > 0`:                     "a/=7",
	`max by (job) (g)`:                         "a/=5 b/=0",
	`g > 4 or g offset 1m`:                     "a/1=5 a/2=9 b/1=2",
	`g unless on (job) c`:                      "b/1=0",
	`c > 0 unless c offset 1h`:                 "a/=120",
	`c / c - time()`:                           "a/=-239",
	`rate(c[4m])`:                              "a/=1",
	`increase(g{x="2"}[150s]) > 100`:           "",
	`changes(g{job="a"}[5m])`:                  "a/1=3 a/2=1",
	`last_over_time(g{job="a"}[150s])`:         "a/1=5 a/2=2",
	`max_over_time(g{job="b"}[150s])`:          "b/1=4",
	`predict_linear(g{job="b"}[1h], 2 * 60)`:   "b/1=-4",
	`histogram_quantile(0.5, h)`:               "a/=1.5",
	`histogram_quantile(0.99, h)`:              "a/=2",
	`histogram_quantile(0.5, h offset 1m) > 0`: "",
}

func newHistory(t *testing.T) (h History) {
	for minute := range 5 {
		scrape := Scrape{time.Unix(int64(60*minute), 0), map[string][]Sample{}}
		for name, values := range series {
			err := scrape.Add(fmt.Sprintln(name, values[minute]), map[string]string{}, map[string]bool{"g": true, "c": true, "h": true})
			if err != nil {
				t.Fatal(err)
			}
		}
		h = append(h, scrape)
	}
	return h
}

func TestQueries(t *testing.T) {
	h := newHistory(t)
	for text, want := range queries {
		q, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range q.Eval(h) {
			got = append(got, fmt.Sprintf("%s/%s=%.4g", s.Labels["job"], s.Labels["x"], s.Value))
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestOtherSyntaxIsRefused(t *testing.T) {
	for _, text := range []string{"", "a +", "a + b", "absent(a)", "min by (job) (a)", "sum(a)", "a[5m]", "rate(a)", "a{", "a > bool 1"} {
		_, err := Parse(text)
		if err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
