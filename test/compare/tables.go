package main

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	throughputHeader = `
Each cell has the median, and the CPU time of clients and servers per message.

| Nodes | Workload | Whippet | Kafka | NATS | ÷ Kafka | ÷ NATS |
|---:|---|---|---|---|---:|---:|
`
	durableHeader = `
Durable writes: 64 producers, each with one batch of 10 × 1 KB in flight. The ratios are those of ` + "`persisted`" + `.

| Nodes | Topic | Whippet ` + "`persisted` | Whippet `replicated` | Kafka | NATS | ÷ `replicated`" + ` | ÷ Kafka | ÷ NATS |
|---:|---|---|---|---|---|---:|---:|---:|
`
	flushesHeader = `
Cache flushes of the device per batch, over all nodes. The kernel merges concurrent flushes.

| Nodes | Topic | Whippet ` + "`persisted` | Whippet `replicated`" + ` | Kafka | NATS |
|---:|---|---:|---:|---:|---:|
`
)

// tables formats rows as Markdown.
func tables(rows []*row) string {
	var throughput, durable, flushes string
	for _, r := range rows {
		if !r.load.durable {
			throughput += r.markdown()
			continue
		}
		durable += r.markdown()
		if r.Systems[columnWhippet].Flushes > 0 { // else the device does not count them
			flushes += r.line(r.cells(func(res *result) string { return fmt.Sprintf("%.3f", res.Flushes) }))
		}
	}
	table := func(header, body string) string {
		if body == "" {
			return ""
		}
		return header + body
	}
	return table(throughputHeader, throughput) + table(durableHeader, durable) + table(flushesHeader, flushes)
}

func (r *row) columns() []string {
	if r.load.durable {
		return []string{columnWhippet, columnReplicated, columnKafka, columnNATS}
	}
	return []string{columnWhippet, columnKafka, columnNATS}
}

// cells formats the result of each column.
func (r *row) cells(format func(*result) string) (cells []string) {
	for _, column := range r.columns() {
		switch res := r.Systems[column]; {
		case res == nil:
			cells = append(cells, "n/a")
		case res.measured():
			cells = append(cells, format(res))
		case strings.Contains(res.Error, "timed out"):
			cells = append(cells, "timed out")
		default:
			cells = append(cells, "failed")
		}
	}
	return cells
}

func (r *row) line(cells []string) string {
	return fmt.Sprintf("| %d | %s | %s |\n", r.Nodes, r.What, strings.Join(cells, " | "))
}

// markdown formats the results, and Whippet's divided by each of the others.
func (r *row) markdown() string {
	cells := r.cells(func(res *result) string {
		cell := roundedRate(res.Value) + "/s"
		if r.Unit == unitLatency {
			cell = threeDigits(res.Value) + " µs"
		}
		if cell += " · " + threeDigits(res.CPU) + " µs"; len(res.Runs) > 1 {
			cell += " (" + res.Client + ")"
		}
		return cell
	})
	for _, column := range r.columns()[1:] {
		ratio := "n/a"
		if ours, theirs := r.Systems[columnWhippet], r.Systems[column]; ours.measured() && theirs.measured() {
			ratio = threeDigits(ours.Value / theirs.Value)
		}
		cells = append(cells, ratio)
	}
	return r.line(cells)
}

// roundedRate formats a number with three significant digits and thousands separators.
func roundedRate(v float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 2, 64), 64) // always a number
	digits := strconv.FormatFloat(rounded, 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
