package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	defaultRows = "produce-1kb-4,produce-100b-4,consume,single-send,durable"

	unitRate    = "msg/s"
	unitLatency = "us"
)

// row is a load, and the results of the systems on clusters of one size.
type row struct {
	Name    string             `json:"name"`
	What    string             `json:"what"`
	Unit    string             `json:"unit"`
	Nodes   int                `json:"nodes"`
	Systems map[string]*result `json:"systems"` // by column

	load load
}

// allRows lists the rows in the order in which they run. A consumer finds so many messages of 1 KB, or twice as many of 100 B.
func allRows(messages, inFlight int) (rows []row) {
	add := func(name, what, unit string, l load) {
		rows = append(rows, row{Name: name, What: what, Unit: unit, load: l})
	}
	large := load{values: jsonEvents(1000), size: 1000, batch: 1000, inFlight: inFlight, producers: 1, partitions: 1}
	small := large
	small.values, small.size = jsonEvents(100), 100
	sizes := []struct {
		name, label string
		load        load
		fill        int
	}{{"1kb", "1 KB", large, messages}, {"100b", "100 B", small, 2 * messages}}
	for _, s := range sizes {
		add("produce-"+s.name+"-1", "Produce "+s.label+", 1 producer", unitRate, s.load)
		s.load.producers = 4
		add("produce-"+s.name+"-4", "Produce "+s.label+", 4 producers", unitRate, s.load)
	}
	for _, s := range sizes {
		s.load.consume, s.load.fill = true, s.fill
		add("consume-"+s.name, "Consume "+s.label, unitRate, s.load)
	}
	small.batch, small.inFlight = 1, 1
	add("single-send", "Latency of a single 100 B send, p50", unitLatency, small)
	large.batch, large.inFlight, large.producers, large.durable = 10, 1, 64, true
	for _, large.partitions = range []int{64, 512} {
		add(fmt.Sprintf("durable-%d", large.partitions), fmt.Sprintf("%d partitions", large.partitions), unitRate, large)
	}
	return rows
}

// selectRows keeps the rows that a list names, in full or by their first words.
func selectRows(all []row, list string) ([]row, error) {
	matches := func(r row, name string) bool { return strings.HasPrefix(r.Name+"-", name+"-") }
	names := splitList(list)
	for _, name := range names {
		if !slices.ContainsFunc(all, func(r row) bool { return matches(r, name) }) {
			var known []string
			for _, r := range all {
				known = append(known, r.Name)
			}
			return nil, fmt.Errorf("-only: unknown row %q (known: %s)", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(r row) bool {
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return matches(r, name) })
	}), nil
}

// figure is the result of a turn.
type figure struct {
	Value   float64 `json:"value"`                       // in the unit of the row
	CPU     float64 `json:"cpu_us"`                      // of clients and servers, per message
	Flushes float64 `json:"flushes_per_batch,omitempty"` // cache flushes of the device, by any process
	// Background is how many cores the servers of the other systems used meanwhile.
	Background float64 `json:"background_cores"`
}

// result is what a system reached in a row: the medians of its best client, or an error.
type result struct {
	figure

	Client string              `json:"client"`
	Runs   map[string][]figure `json:"runs"` // by client
	// Acknowledged counts the messages of all turns and warm-ups, which the servers were verified to hold.
	Acknowledged int    `json:"acknowledged"`
	Error        string `json:"error,omitempty"`
}

func (r *result) measured() bool { return r != nil && r.Error == "" && r.Client != "" }

// add records a turn. The best client is chosen from the first turns, since only that client runs again.
func (r *result) add(client string, f figure, unit string) {
	r.Runs[client] = append(r.Runs[client], f)
	r.Client = slices.MaxFunc(slices.Sorted(maps.Keys(r.Runs)), func(a, b string) int {
		if (r.Runs[a][0].Value > r.Runs[b][0].Value) == (unit == unitRate) {
			return 1
		}
		return -1
	})
	medianOf := func(field func(figure) float64) float64 {
		var values []float64
		for _, f := range r.Runs[r.Client] {
			values = append(values, field(f))
		}
		return median(values)
	}
	r.figure = figure{
		Value: medianOf(func(f figure) float64 { return f.Value }), CPU: medianOf(func(f figure) float64 { return f.CPU }),
		Flushes: medianOf(func(f figure) float64 { return f.Flushes }), Background: medianOf(func(f figure) float64 { return f.Background }),
	}
}
