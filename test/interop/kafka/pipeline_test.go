package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

const (
	// pipelineKeys is enough for each client's partitioner to use all partitions.
	pipelineKeys = 12
	// pipelineGroup is the consumer group of the program under test.
	pipelineGroup = "copier"
)

// pipelineInput returns input number i. Its value is "KEY:N" for the Nth record of that key.
func pipelineInput(i int) *kgo.Record {
	key := fmt.Sprint("k", i%pipelineKeys)
	return &kgo.Record{Topic: "input", Key: []byte(key), Value: fmt.Appendf(nil, "%s:%d", key, i/pipelineKeys+1)}
}

// outputChecker accepts each input's value once, in the order of its key. It holds the number of values of each key.
type outputChecker map[string]int

func (c outputChecker) add(value string) error {
	key, _, _ := strings.Cut(value, ":")
	if want := fmt.Sprintf("%s:%d", key, c[key]+1); value != want {
		return fmt.Errorf("got the output %s, want %s", value, want)
	}
	c[key]++
	return nil
}

// covers returns an error unless each of the first inputs has its output.
func (c outputChecker) covers(inputs int) error {
	for i := max(0, inputs-pipelineKeys); i < inputs; i++ {
		if r := pipelineInput(i); c[string(r.Key)] <= i/pipelineKeys {
			return fmt.Errorf("no output for %s; the key has %d outputs", r.Value, c[string(r.Key)])
		}
	}
	return nil
}

// checkOutputs returns an error unless each input has exactly one output.
func checkOutputs(outputs []string, inputs int) error {
	checker := outputChecker{}
	for _, value := range outputs {
		if err := checker.add(value); err != nil {
			return err
		}
	}
	if len(outputs) > inputs {
		return fmt.Errorf("%d outputs for %d inputs", len(outputs), inputs)
	}
	return checker.covers(inputs)
}

func TestOutputChecker(t *testing.T) {
	const inputs = pipelineKeys + 1
	others := strings.Join(numbered("k%d:1", 1, pipelineKeys), " ")
	for outputs, valid := range map[string]bool{
		"k0:1 k0:2": true, "k0:1": false, "k0:2": false, "k0:2 k0:1": false, "k0:1 k0:1": false, "k0:1 k0:2 k0:2": false,
		"k0:1 k0:2 k0:3": false, "k0:1 other:1": false,
	} {
		if err := checkOutputs(strings.Fields(others+" "+outputs), inputs); (err == nil) != valid {
			t.Errorf("%s: %v", outputs, err)
		}
	}
}

// pipeline feeds the topic "input" of a program that processes exactly once, and follows its topic "output" with read_committed.
type pipeline struct {
	*cluster
	program   *localnode.Process // the current instance
	instances int
	sent      atomic.Int64
	stopInput func() // nil unless feed is running
	writer    *kgo.Client
	reader    *kgo.Client
	outputs   outputChecker // of reader
}

func startPipeline(t *testing.T, c *cluster) *pipeline {
	c.createTopic(t, "input", partitions)
	c.createTopic(t, "output", partitions)
	p := new(pipeline)
	p.attach(t, c)
	return p
}

// attach sends the next inputs to a cluster, and checks its outputs from the first one on. feed must not be running.
func (p *pipeline) attach(t *testing.T, c *cluster) {
	p.cluster, p.outputs = c, outputChecker{}
	p.reader = c.open(t, kgo.ConsumeTopics("output"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	p.writer = c.open(t, kgo.ProducerBatchCompression(kgo.GzipCompression())) // KafkaJS has only gzip
}

// send does not wait for the acknowledgement. An input that is lost shows as a missing output.
func (p *pipeline) send(ctx context.Context) {
	p.writer.Produce(ctx, pipelineInput(int(p.sent.Add(1)-1)), nil)
}

// feed sends 50 inputs per second until verify is called.
func (p *pipeline) feed(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			p.send(t.Context())
		}
	}()
	p.stopInput = func() { cancel(); <-done; p.stopInput = nil }
	t.Cleanup(p.stopInput)
}

// start launches an instance of the program, and waits until it has caught up.
func (p *pipeline) start(t *testing.T, command []string) {
	t.Helper()
	p.instances++
	p.program = launch(t, fmt.Sprint("instance-", p.instances), command...)
	p.awaitOutputs(t)
}

// awaitOutputs waits until the inputs that have been sent so far have their outputs. While feed is running, that includes the next
// two of each key.
func (p *pipeline) awaitOutputs(t *testing.T) {
	t.Helper()
	inputs, start := int(p.sent.Load()), time.Now()
	if p.stopInput != nil {
		inputs += 2 * pipelineKeys
	}
	eventually(t, "the outputs", func(ctx context.Context) error {
		failIfEnded(t, p.program)
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		fetches := p.reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil && !kerr.IsRetriable(err) {
			t.Fatalf("read the outputs: %v", err)
		}
		for r := range fetches.RecordsAll() {
			if err := p.outputs.add(string(r.Value)); err != nil {
				t.Fatalf("partition %d, offset %d: %v", r.Partition, r.Offset, err)
			}
		}
		return p.outputs.covers(inputs)
	})
	t.Logf("%d outputs after %v", inputs, time.Since(start).Round(100*time.Millisecond))
}

// pauseInTransaction stops the program with SIGSTOP while it has uncommitted outputs, and returns the coordinator of that transaction.
func (p *pipeline) pauseInTransaction(t *testing.T) (coordinator int32) {
	t.Helper()
	eventually(t, "an open transaction", func(ctx context.Context) error {
		failIfEnded(t, p.program)
		check(t, p.program.Signal(syscall.SIGSTOP))
		held, heldErr := p.heldBack(ctx, "output")
		open, err := p.transactions(ctx, "Ongoing")
		if err = errors.Join(err, heldErr); err != nil || held == 0 || len(open) == 0 {
			check(t, p.program.Signal(syscall.SIGCONT))
			return errors.Join(err, fmt.Errorf("%d transactions hold back %d offsets", len(open), held))
		}
		coordinator = open[0].Coordinator
		return nil
	})
	return coordinator
}

// runFaults kills nodes and the program, always during a transaction. command is called for each instance.
func (p *pipeline) runFaults(t *testing.T, command func() []string) {
	t.Helper()
	p.feed(t)
	p.start(t, command())

	t.Log("killing the transaction's coordinator")
	broker := p.pauseInTransaction(t)
	p.nodes[broker].Kill()
	check(t, p.program.Signal(syscall.SIGCONT))
	p.awaitOutputs(t)
	p.restart(t, broker)

	t.Log("killing the group's coordinator, without a pause")
	broker = p.coordinator(t, pipelineGroup)
	p.awaitOutputs(t)
	p.nodes[broker].Kill()
	p.awaitOutputs(t)
	p.restart(t, broker)

	t.Log("killing the program and a leader of the output")
	broker = p.leader(t, "output")
	p.pauseInTransaction(t)
	check(t, p.program.Kill())
	p.nodes[broker].Kill()
	p.start(t, command())
	p.restart(t, broker)
	p.awaitOutputs(t)
}

// verify ends the input. It checks that no transaction stays open, and that kcat and Iggy's client read exactly one output per input.
func (p *pipeline) verify(t *testing.T) {
	t.Helper()
	if p.stopInput != nil {
		p.stopInput()
	}
	p.awaitOutputs(t)
	p.awaitCommitted(t, pipelineGroup, "input")
	p.awaitStable(t, "output")
	failIfEnded(t, p.program)
	inputs := int(p.sent.Load())
	if err := checkOutputs(p.committedValues(t, "output"), inputs); err != nil {
		t.Errorf("kcat: %v", err)
	}
	if err := checkOutputs(p.readWithIggy(t, "output", partitions), inputs); err != nil {
		t.Errorf("Iggy's client: %v", err)
	}
	aborted := len(p.records(t, "output")) - inputs
	t.Logf("%d inputs, %d aborted outputs", inputs, aborted)
	if aborted <= 0 {
		t.Error("no output was aborted")
	}
}
