package promql

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Sample is the value of a series at one time.
type Sample struct {
	Labels map[string]string // nil for a number
	Value  float64

	key string // identifies the labels
}

func newSample(labels map[string]string, value float64) Sample {
	return Sample{labels, value, fmt.Sprint(labels)}
}

func (s Sample) with(value float64) Sample {
	s.Value = value
	return s
}

// only returns the sample without any other labels than these.
func (s Sample) only(names []string) Sample {
	labels := maps.Clone(s.Labels)
	maps.DeleteFunc(labels, func(name, _ string) bool { return !slices.Contains(names, name) })
	return newSample(labels, s.Value)
}

// Scrape has the samples of all targets at one time.
type Scrape struct {
	At      time.Time
	Metrics map[string][]Sample
}

var labelPair = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)

// Add adds the wanted metrics of a page in the text format, with the labels of its target.
func (s Scrape) Add(page string, target map[string]string, wanted map[string]bool) error {
	for line := range strings.Lines(page) {
		name := line[:max(0, strings.IndexAny(line, "{ "))]
		if !wanted[name] {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " "):]), 64)
		if err != nil {
			return fmt.Errorf("line %q: %w", line, err)
		}
		labels := maps.Clone(target)
		for _, pair := range labelPair.FindAllStringSubmatch(line, -1) {
			labels[pair[1]] = pair[2]
		}
		s.Metrics[name] = append(s.Metrics[name], newSample(labels, value))
	}
	return nil
}

// History has scrapes, oldest first. A query is evaluated at the time of the last one.
type History []Scrape

func (h History) now() time.Time { return h[len(h)-1].At }

// split divides the history after the last scrape that is at least that old.
func (h History) split(age time.Duration) (older, newer History) {
	n := len(h)
	for n > 0 && h.now().Sub(h[n-1].At) < age {
		n--
	}
	return h[:n], h[n:]
}
