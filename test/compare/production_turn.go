package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// leadIn is how long the producer runs at the fixed rate before it is measured.
const leadIn = time.Second

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// tell runs a command of kafka/Production.java, and returns its output.
func (d *testbed) tell(ctx context.Context, jvm *javaTools, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, d.options.timeout+d.options.duration)
	defer cancel()
	return jvm.summary(ctx, command)
}

// startLoad starts the producer, and lets it run for a while. A rate of 0 means as fast as possible.
func (d *testbed) startLoad(ctx context.Context, rate float64, unmeasured time.Duration) error {
	syscall.Sync()
	if _, err := d.tell(ctx, &d.options.tail, "start", fmt.Sprint(rate)); err != nil {
		return err
	}
	return pause(ctx, unmeasured)
}

// measureLoad measures the records that are due until during returns, and stops the producer. It fails unless all records are
// acknowledged and each group receives them.
func (d *testbed) measureLoad(ctx context.Context, name string, during func(*turnResult) error) (*turnResult, error) {
	p, r := d.options, new(turnResult)
	if _, err := d.tell(ctx, &p.tail, "measure"); err != nil {
		return nil, err
	}
	start, servers, clients := time.Now(), d.cpu()+d.exited, p.tail.cpu()+p.replayer.cpu()
	compilers, exited := compilerCPU(d.processes), d.exited
	if err := during(r); err != nil {
		return nil, err
	}
	seconds := time.Since(start).Seconds()
	r.serverCores = (d.cpu() + d.exited - servers).Seconds() / seconds
	r.clientCores = (p.tail.cpu() + p.replayer.cpu() - clients).Seconds() / seconds
	if d.exited != exited { // all processes are new
		compilers = 0
	}
	r.compilerCores = (compilerCPU(d.processes) - compilers).Seconds() / seconds
	line, err := d.tell(ctx, &p.tail, "finish")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(line), r); err != nil {
		return nil, err
	}
	fmt.Fprintf(os.Stderr, "%s, %s: %.0f s at %.0f records/s, p99 %s ms\n", d.name, name, seconds, r.Rate, threeDigits(r.percentile(99)))
	return r, nil
}

// compilerCPU returns the CPU time of the running JIT compiler threads, which shows whether a warm-up was long enough.
func compilerCPU(processes []*process) (total time.Duration) {
	for _, used := range compilerThreads(processes) {
		total += used
	}
	return total
}

// keepCompilerThreads is an option of the JVM. The CPU time of a compiler thread that has ended could not be told from the broker's.
const keepCompilerThreads = "-XX:-UseDynamicNumberOfCompilerThreads"

// compilerThreads returns the CPU time of each JIT compiler, by thread id.
func compilerThreads(processes []*process) map[string]time.Duration {
	found := map[string]time.Duration{}
	for _, p := range processes {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", p.cmd.Process.Pid)) // the pattern is valid
		for _, thread := range threads {
			stat, _ := os.ReadFile(thread + "/stat") // the thread may have ended
			if _, rest, ok := strings.Cut(string(stat), " CompilerThre) "); ok {
				const userField, systemField, tick = 11, 12, 10 * time.Millisecond
				fields := strings.Fields(rest)
				user, _ := strconv.Atoi(fields[userField]) // the kernel writes numbers
				system, _ := strconv.Atoi(fields[systemField])
				found[filepath.Base(thread)] = time.Duration(user+system) * tick
			}
		}
	}
	return found
}

// runTurn measures at the fixed rate.
func (d *testbed) runTurn(ctx context.Context, name string, during func(*turnResult) error) (*turnResult, error) {
	if err := d.startLoad(ctx, d.options.rate, leadIn); err != nil {
		return nil, err
	}
	return d.measureLoad(ctx, name, during)
}

func (d *testbed) runFor(ctx context.Context, name string, length time.Duration) (*turnResult, error) {
	return d.runTurn(ctx, name, func(*turnResult) error { return pause(ctx, length) })
}

func (d *testbed) backlog() int { return d.options.megabytes * 1e6 / productionRecordSize }

// measureMaximum first runs the full load for the warm-up time, and until the topic has the backlog.
func (d *testbed) measureMaximum(ctx context.Context, warmUp time.Duration) (*turnResult, error) {
	if err := d.startLoad(ctx, 0, warmUp); err != nil {
		return nil, err
	}
	filling, cancel := context.WithTimeout(ctx, d.options.timeout)
	defer cancel()
	if _, err := d.awaitRecords(filling, d.topic, d.backlog()); err != nil {
		return nil, err
	}
	return d.measureLoad(ctx, "full load", func(*turnResult) error { return pause(ctx, d.options.duration/2) })
}

func (d *testbed) measureSteady(ctx context.Context) (*turnResult, error) {
	return d.runFor(ctx, "steady", d.options.duration)
}

func (d *testbed) measureCatchUp(ctx context.Context) (*turnResult, error) {
	if _, err := d.replay(ctx, d.options.duration*2/3); err != nil { // for the JIT compilers
		return nil, err
	}
	if err := evictFiles(d.dir); err != nil {
		return nil, err
	}
	return d.runTurn(ctx, "catch-up", func(r *turnResult) (err error) {
		r.replayRate, err = d.replay(ctx, d.options.duration)
		return err
	})
}

// replay reads the backlog repeatedly, and returns the records per second.
func (d *testbed) replay(ctx context.Context, length time.Duration) (float64, error) {
	line, err := d.tell(ctx, &d.options.replayer, "replay", strconv.Itoa(d.backlog()), fmt.Sprint(length.Milliseconds()))
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(line, 64)
}

// measureRestart keeps to a schedule where it can, so that the percentiles of both systems cover about as many records.
func (d *testbed) measureRestart(ctx context.Context) (*turnResult, error) {
	return d.runTurn(ctx, "restart", func(r *turnResult) error {
		for node := range productionNodes {
			start := time.Now()
			if err := d.restart(ctx, node); err != nil {
				return fmt.Errorf("node %d: %w", node, err)
			}
			r.restarting += time.Since(start) / productionNodes
			if err := pause(ctx, d.options.duration-time.Since(start)); err != nil {
				return err
			}
		}
		return nil
	})
}
