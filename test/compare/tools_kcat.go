package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// kcat runs librdkafka with its default settings. A run's time includes starting the program and connecting.
type kcat struct {
	used time.Duration // CPU time of the runs so far
}

func (k *kcat) run(ctx context.Context, t toolTurn, in io.Reader, args ...string) (out []byte, rate float64, err error) {
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, "kcat", append([]string{"-q", "-b", t.brokers(), "-t", t.topic}, args...)...)
	cmd.Stdin, cmd.Stderr = in, &log
	start := time.Now()
	if out, err = cmd.Output(); err != nil {
		return nil, 0, fmt.Errorf("kcat: %w\n%.2000s", err, &log)
	}
	k.used += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return out, float64(t.records) / time.Since(start).Seconds(), nil
}

func (k *kcat) produce(ctx context.Context, t toolTurn) (float64, error) {
	lines, err := os.ReadFile(t.payloads)
	if err != nil {
		return 0, err
	}
	var parts []io.Reader
	for left := t.records * (t.size + 1); left > 0; left -= len(lines) {
		parts = append(parts, bytes.NewReader(lines[:min(left, len(lines))]))
	}
	_, rate, err := k.run(ctx, t, io.MultiReader(parts...), "-P")
	return rate, err
}

func (k *kcat) consume(ctx context.Context, t toolTurn) (float64, error) {
	out, rate, err := k.run(ctx, t, nil, "-C", "-o", "beginning", "-c", strconv.Itoa(t.records), "-f", ".")
	if err == nil && len(out) != t.records {
		err = fmt.Errorf("kcat read %d of %d records", len(out), t.records)
	}
	return rate, err
}
