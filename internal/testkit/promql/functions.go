package promql

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"
)

type matcher struct {
	label   string
	pattern *regexp.Regexp
	negated bool
}

type selector struct {
	metric         string
	matchers       []matcher
	length, offset time.Duration
}

func (s selector) in(scrape Scrape) []Sample {
	return slices.DeleteFunc(slices.Clone(scrape.Metrics[s.metric]), func(sample Sample) bool {
		return slices.ContainsFunc(s.matchers, func(m matcher) bool { return m.pattern.MatchString(sample.Labels[m.label]) == m.negated })
	})
}

func (s selector) instant(h History) []Sample {
	older, _ := h.split(s.offset)
	if len(older) == 0 {
		return nil
	}
	return s.in(older[len(older)-1])
}

// point is a value at a time, in seconds after the evaluation.
type point struct{ time, value float64 }

// over applies a function to the range of each series. It omits a series for which that returns NaN.
func (s selector) over(function func([]point) float64) expression {
	return func(h History) (result []Sample) {
		series := map[string]Sample{}
		points := map[string][]point{}
		_, newer := h.split(s.length)
		for _, scrape := range newer {
			for _, sample := range s.in(scrape) {
				series[sample.key] = sample
				points[sample.key] = append(points[sample.key], point{scrape.At.Sub(h.now()).Seconds(), sample.Value})
			}
		}
		for key := range points {
			value := function(points[key])
			if !math.IsNaN(value) {
				result = append(result, series[key].with(value))
			}
		}
		return result
	}
}

var rangeFunctions = map[string]func([]point) float64{
	"increase": increase,
	"rate":     func(p []point) float64 { return increase(p) / (p[len(p)-1].time - p[0].time) },
	"max_over_time": func(p []point) float64 {
		return slices.MaxFunc(p, func(a, b point) int { return cmp.Compare(a.value, b.value) }).value
	},
	"last_over_time": func(p []point) float64 { return p[len(p)-1].value },
	"changes": func(p []point) float64 {
		return float64(len(slices.CompactFunc(p, func(a, b point) bool { return a.value == b.value })) - 1)
	},
}

func increase(points []point) (sum float64) {
	if len(points) < 2 {
		return math.NaN()
	}
	for i, p := range points[1:] {
		sum += p.value
		if p.value >= points[i].value { // otherwise the counter was reset
			sum -= points[i].value
		}
	}
	return sum
}

func predictLinear(seconds float64) func([]point) float64 {
	return func(points []point) float64 {
		var x, y, xy, xx float64
		for _, p := range points {
			x += p.time
			y += p.value
			xy += p.time * p.value
			xx += p.time * p.time
		}
		n := float64(len(points))
		slope := (xy - x*y/n) / (xx - x*x/n)
		return y/n + slope*(seconds-x/n)
	}
}

type bucket struct{ limit, count float64 }

func histogramQuantile(q float64, of expression) expression {
	return func(h History) (result []Sample) {
		series := map[string]Sample{}
		buckets := map[string][]bucket{}
		for _, s := range of(h) {
			limit, _ := strconv.ParseFloat(s.Labels["le"], 64)
			labels := maps.Clone(s.Labels)
			delete(labels, "le")
			s = newSample(labels, s.Value)
			series[s.key] = s
			buckets[s.key] = append(buckets[s.key], bucket{limit, s.Value})
		}
		for key := range buckets {
			result = append(result, series[key].with(quantile(q, buckets[key])))
		}
		return result
	}
}

// quantile interpolates within a bucket. It returns NaN for an empty histogram.
func quantile(q float64, buckets []bucket) float64 {
	slices.SortFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.limit, b.limit) })
	rank := q * buckets[len(buckets)-1].count
	var below bucket
	for _, b := range buckets[:len(buckets)-1] {
		if b.count >= rank {
			return below.limit + (b.limit-below.limit)*(rank-below.count)/(b.count-below.count)
		}
		below = b
	}
	return below.limit
}
