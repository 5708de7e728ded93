package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"
)

// iggyLoad is one run of Iggy's benchmark client, in which each producer has a partition of its own and one batch in flight.
type iggyLoad struct {
	name                   string
	batch, size, producers int

	batches int // of each producer
	rate    int // messages per second of all producers; 0 = as many as possible
	warmUp  time.Duration
}

func (l iggyLoad) messages() int { return l.batch * l.batches * l.producers }

// iggyResult is what the client reports. The latencies are means of the producers' percentiles, in milliseconds.
type iggyResult struct {
	Rate float64 `json:"total_throughput_messages_per_second"`
	P99  float64 `json:"average_p99_latency_ms"`
	P999 float64 `json:"average_p999_latency_ms"`
	CPU  float64 `json:"cpu_microseconds_per_message"` // of the servers; the client does not report it
}

// runIggyBench runs the client in dir. It replaces the streams of an earlier run.
func runIggyBench(ctx context.Context, program, dir, address, durability string, l iggyLoad) (iggyResult, error) {
	out, err := os.MkdirTemp(dir, "report-")
	if err != nil {
		return iggyResult{}, err
	}
	args := []string{"-m", strconv.Itoa(l.size), "-P", strconv.Itoa(l.batch), "-b", strconv.Itoa(l.batches)}
	if l.rate > 0 {
		args = append(args, "-r", fmt.Sprint(l.rate*l.size, "B"))
	}
	if l.warmUp > 0 {
		args = append(args, "--warmup-time", l.warmUp.String())
	}
	args = append(args, "--durability", durability, "pinned-producer", "-p", strconv.Itoa(l.producers))
	args = append(args, "tcp", "--server-address", address, "--nodelay", "output", "-o", out)
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	text, err := cmd.CombinedOutput()
	reports, _ := filepath.Glob(filepath.Join(out, "*", "report.json")) // the pattern is valid
	if len(reports) != 1 {
		return iggyResult{}, fmt.Errorf("iggy-bench wrote no report (%v):\n%s", err, text[max(0, len(text)-2000):])
	}
	report, err := os.ReadFile(reports[0])
	if err != nil {
		return iggyResult{}, err
	}
	return parseIggyReport(report, l.messages())
}

// parseIggyReport fails unless the producers have sent the expected number of messages.
func parseIggyReport(text []byte, messages int) (iggyResult, error) {
	var report struct {
		Groups    []struct{ Summary iggyResult } `json:"group_metrics"`
		Producers []struct {
			Summary struct {
				Messages int `json:"total_messages"`
			}
		} `json:"individual_metrics"`
	}
	err := json.Unmarshal(text, &report)
	if err != nil {
		return iggyResult{}, fmt.Errorf("read the report of iggy-bench: %w", err)
	}
	if len(report.Groups) != 1 {
		return iggyResult{}, errors.New("the report of iggy-bench lacks the summary of the producers")
	}
	sent := 0
	for _, p := range report.Producers {
		sent += p.Summary.Messages
	}
	if sent != messages {
		return iggyResult{}, fmt.Errorf("iggy-bench has sent %d of %d messages", sent, messages)
	}
	return report.Groups[0].Summary, nil
}
