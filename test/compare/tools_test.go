package main

import (
	"testing"
	"time"
)

func TestToolSummariesNeedTheExactCount(t *testing.T) {
	const produced = "5000 records sent, 1250.5 records/sec (1.19 MB/sec), 3.10 ms avg latency, 9.00 ms max latency, 3 ms 50th."
	const consumed = "2026-01-01 10:00:00:000, 2026-01-01 10:00:05:000, 4.7684, 0.9537, 5000, 1000.0000, 1000, 4000, 1.1921, 1250.5000"
	for line, parse := range map[string]func(string, int) (float64, error){produced: parseProducerSummary, consumed: parseConsumerSummary} {
		if rate, err := parse(line, 5000); rate != 1250.5 || err != nil {
			t.Errorf("%q: rate %v, error %v", line, rate, err)
		}
		if _, err := parse(line, 5001); err == nil {
			t.Errorf("%q was accepted for 5001 records", line)
		}
		if _, err := parse("", 5000); err == nil {
			t.Error("an empty summary was accepted")
		}
	}
}

func TestMachineCostExcludesIdleTimeAndClients(t *testing.T) {
	idle, cores, err := parseIdleTime("cpu  900 1 2 30 15 3 4 5 0 0\ncpu0 1 1\ncpu1 1 1\nintr 7\n")
	if idle != 500*time.Millisecond || cores != 2 || err != nil {
		t.Fatalf("idle %v, %d cores, error %v", idle, cores, err)
	}
	start := usage{at: time.Now(), cores: cores}
	end := usage{at: start.at.Add(time.Second), server: 600 * time.Millisecond, others: 700 * time.Millisecond, idle: idle, cores: cores}
	if got, want := end.since(start, 1000), (cost{server: 600, machine: 800}); got != want {
		t.Errorf("cost %+v, want %+v", got, want)
	}
}
