package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	ordinaryProducers = 4
	ordinaryLinger    = 5 * time.Millisecond
	ordinarySize      = 200 // of a value
	// ordinaryLeadIn is not measured. The clients connect, and idle partitions wake up.
	ordinaryLeadIn = time.Second
)

// ordinaryClients are the producers and the consumer of a turn.
type ordinaryClients interface {
	// send does not wait for the acknowledgement.
	send(ctx context.Context, producer int, value []byte)
	// flush waits until all records are acknowledged.
	flush(ctx context.Context) error
	// poll waits for records, and passes their values to visit.
	poll(ctx context.Context, visit func(value []byte)) error
	close()
}

// connectFunc returns clients whose consumer is at the end of the topic.
type connectFunc func(context.Context) (ordinaryClients, error)

// ordinaryResult describes the measured part of a turn.
type ordinaryResult struct {
	records   int
	length    time.Duration
	used      counters
	latencies []time.Duration // sorted
}

// latency returns a quantile in milliseconds.
func (r ordinaryResult) latency(quantile float64) float64 {
	return r.latencies[int(quantile*float64(len(r.latencies)))].Seconds() * 1000
}

func (r ordinaryResult) perRecord(count int) float64 { return float64(count) / float64(r.records) }

func (r ordinaryResult) busyPercent() float64 {
	return 100 * (1 - r.used.idle.Seconds()/r.length.Seconds()/float64(runtime.NumCPU()))
}

// runOrdinaryTurn produces at a fixed rate. Latency counts from when a record was due until the consumer has it, and CPU time until the
// consumer has the last one, so a system that falls behind gains nothing.
func runOrdinaryTurn(ctx context.Context, s ordinarySystem, rate int, length time.Duration) (result ordinaryResult, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	clients, err := s.connect(ctx)
	if err != nil {
		return result, err
	}
	defer clients.close()
	runtime.GC()
	syscall.Sync() // so that no system pays for the writeback of an earlier turn

	unmeasured := int(ordinaryLeadIn.Seconds() * float64(rate))
	result.records = max(1, int(length.Seconds()*float64(rate)))
	total := unmeasured + result.records
	timedFrom := dueTime(unmeasured+result.records/20, rate) // reading the counters disturbs the records before
	start := time.Now()

	var tasks sync.WaitGroup
	var got tally
	var pollErr error
	tasks.Go(func() {
		for got.records < total && pollErr == nil {
			pollErr = clients.poll(ctx, func(value []byte) {
				got.add(value)
				due := time.Duration(binary.LittleEndian.Uint64(value[idAt:]))
				if due >= timedFrom {
					result.latencies = append(result.latencies, time.Since(start)-due)
				}
			})
		}
	})
	var sent tally
	var before counters
	for i := 0; i < total && ctx.Err() == nil; i++ {
		due := dueTime(i, rate)
		time.Sleep(time.Until(start.Add(due)))
		if i == unmeasured {
			tasks.Go(func() { before = readCounters(s.processes) })
		}
		value := make([]byte, ordinarySize)
		binary.LittleEndian.PutUint64(value[idAt:], uint64(due)) // also its id for the tally
		sent.add(value)
		clients.send(ctx, i%ordinaryProducers, value)
	}
	err = clients.flush(ctx)
	if err != nil {
		cancel()
	}
	tasks.Wait()
	result.length = time.Since(start) - ordinaryLeadIn
	result.used = readCounters(s.processes).since(before)
	slices.Sort(result.latencies)
	err = errors.Join(err, pollErr)
	if err == nil && got != sent {
		err = fmt.Errorf("sent %+v, but the consumer got %+v", sent, got)
	}
	return result, err
}

func dueTime(record, rate int) time.Duration {
	return time.Duration(record) * time.Second / time.Duration(rate)
}

// counters are what Linux has counted so far. One that cannot be read stays 0.
type counters struct {
	cpu       time.Duration // of the servers, without compiling
	compiling time.Duration // of their JIT compilers
	switches  int           // context switches of their threads
	transfers int           // their system calls that read or write
	segments  int           // that the machine's TCP has sent
	idle      time.Duration // of all cores
}

func (c counters) since(earlier counters) counters {
	return counters{
		cpu: c.cpu - earlier.cpu, compiling: c.compiling - earlier.compiling, switches: c.switches - earlier.switches,
		transfers: c.transfers - earlier.transfers, segments: c.segments - earlier.segments, idle: c.idle - earlier.idle,
	}
}

func readCounters(processes []*process) (c counters) {
	for _, p := range processes { // first, because the rest takes longer for a JVM
		c.cpu += p.cpu()
	}
	c.compiling = compilerCPU(processes)
	c.cpu -= c.compiling
	for _, p := range processes {
		dir := fmt.Sprintf("/proc/%d", p.cmd.Process.Pid)
		c.transfers += sumValues(dir+"/io", "syscr", "syscw")
		threads, _ := filepath.Glob(dir + "/task/*/status") // the pattern is valid
		for _, status := range threads {
			c.switches += sumValues(status, "voluntary_ctxt_switches", "nonvoluntary_ctxt_switches")
		}
	}
	snmp, _ := os.ReadFile("/proc/net/snmp")
	c.segments = parseSentSegments(string(snmp))
	stat, _ := os.ReadFile("/proc/stat")
	c.idle, _, _ = parseIdleTime(string(stat))
	return c
}

// sumValues adds up some "key: number" lines of a file.
func sumValues(file string, keys ...string) (sum int) {
	text, _ := os.ReadFile(file) // a thread may have ended
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		if slices.Contains(keys, key) {
			n, _ := strconv.Atoi(strings.TrimSpace(value)) // the kernel writes numbers
			sum += n
		}
	}
	return sum
}

// parseSentSegments reads /proc/net/snmp, which has a line of names and a line of values for each protocol.
func parseSentSegments(snmp string) int {
	column := -1
	for line := range strings.Lines(snmp) {
		fields := strings.Fields(line)
		switch {
		case !strings.HasPrefix(line, "Tcp:"):
		case column < 0:
			column = slices.Index(fields, "OutSegs")
		default:
			n, _ := strconv.Atoi(fields[column]) // the kernel writes numbers
			return n
		}
	}
	return 0
}
