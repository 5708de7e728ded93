package kafka

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const partitions = 3

// A workload drives one client library. It creates the topic, and sends the records from input with one producer per codec. A consumer,
// whose group has the topic's name, reads them all and commits. Settings are the library's defaults, except that all replicas acknowledge,
// producers are idempotent if they can be, and a new group starts at the earliest offset.
type workload func(ctx context.Context, brokers, topic string, input <-chan record, h *history) error

// library is a client library under test.
type library struct {
	name   string
	codecs []string
	// A Go library has a function. The others have a program in the directory programs; see external.
	workload workload
	program  func(t *testing.T) []string
}

var allCodecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

func python(script string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		return []string{installed(t, "python") + "/bin/python", "programs/" + script}
	}
}

func nodeJS(script string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		return []string{"env", "NODE_PATH=" + installed(t, "node") + "/node_modules", "node", "programs/" + script}
	}
}

var (
	javaClient = library{name: "java", codecs: allCodecs, program: func(t *testing.T) []string { return ownJava(t, "kafka", "Workload") }}
	librdkafka = library{name: "librdkafka", codecs: allCodecs, program: python("workload_librdkafka.py")}
	franzGo    = library{name: "franz-go", codecs: allCodecs, workload: franzWorkload}

	libraries = []library{
		franzGo,
		{name: "sarama", codecs: allCodecs, workload: saramaWorkload},
		{name: "kafka-go", codecs: allCodecs, workload: kafkaGoWorkload},
		librdkafka,
		{name: "kafka-python", codecs: allCodecs, program: python("workload_kafka_python.py")},
		{name: "aiokafka", codecs: allCodecs, program: python("workload_aiokafka.py")},
		{name: "kafkajs", codecs: []string{"none", "gzip"}, program: nodeJS("workload_kafkajs.cjs")},
		javaClient,
	}
)

// external runs a workload as a program. With the arguments BROKERS TOPIC it reads lines "CODEC KEY VALUE HEADER", and prints
// "acked PARTITION OFFSET KEY" and "read PARTITION OFFSET KEY VALUE HEADER".
func external(command []string, logFile string) workload {
	return func(ctx context.Context, brokers, topic string, input <-chan record, h *history) error {
		log, err := os.Create(logFile)
		if err != nil {
			return err
		}
		defer log.Close()
		cmd := exec.CommandContext(ctx, command[0], slices.Concat(command[1:], []string{brokers, topic})...)
		cmd.Stderr, cmd.Stdout = log, &eventWriter{history: h}
		stdin, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		go func() { // ends when input is closed
			defer stdin.Close()
			for r := range input {
				_, _ = fmt.Fprintln(stdin, r.codec, r.key(), r.value(), r.header()) // Run reports why the program ended
			}
		}()
		if err := cmd.Run(); err != nil {
			text, _ := os.ReadFile(logFile)
			return fmt.Errorf("%w\n%s", err, tail(string(text)))
		}
		return nil
	}
}

// eventWriter adds the lines that a program prints to a history.
type eventWriter struct {
	history *history
	pending []byte
}

func (w *eventWriter) Write(p []byte) (int, error) {
	w.pending = append(w.pending, p...)
	for {
		line, rest, complete := bytes.Cut(w.pending, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		var event string
		var o observation
		switch n, _ := fmt.Sscan(string(line), &event, &o.partition, &o.offset, &o.key, &o.value, &o.header); {
		case event == "acked" && n == 4:
			w.history.acknowledge(o.key, o.position)
		case event == "read" && n == 6:
			w.history.observe(o)
		default:
			return 0, fmt.Errorf("unexpected output %q", line)
		}
		w.pending = rest
	}
}

// workloadRun is a workload in progress.
type workloadRun struct {
	*cluster
	topic   string
	history *history
	input   chan record
	done    chan struct{} // closed after err is set
	err     error
}

func (c *cluster) startWorkload(t *testing.T, l library) *workloadRun {
	return c.startWorkloadOn(t, l, l.name, newHistory())
}

func (c *cluster) startWorkloadOn(t *testing.T, l library, topic string, h *history) *workloadRun {
	if l.program != nil {
		l.workload = external(l.program(t), filepath.Join(t.ArtifactDir(), l.name+".log"))
	}
	w := &workloadRun{cluster: c, topic: topic, history: h, input: make(chan record), done: make(chan struct{})}
	go func() {
		defer close(w.done)
		w.err = l.workload(t.Context(), c.brokers, w.topic, w.input, w.history)
	}()
	return w
}

// feed passes records to the workload for as long as more returns true, and then ends its input.
func (w *workloadRun) feed(codecs []string, more func(sent int) bool) {
	defer close(w.input)
	for sent := 0; more(sent); sent++ {
		select {
		case w.input <- w.history.next(codecs):
		case <-w.done:
			return
		}
	}
}

func (w *workloadRun) awaitEnd(t *testing.T) {
	t.Helper()
	select {
	case <-w.done:
		check(t, w.err)
	case <-deadline(t).Done():
		t.Fatal("the workload did not finish")
	}
}

func (w *workloadRun) failIfEnded(t *testing.T) {
	t.Helper()
	select {
	case <-w.done:
		t.Fatalf("the workload ended early: %v", w.err)
	default:
	}
}

// workloadLog returns the records that workloads have sent to a topic.
func (c *cluster) workloadLog(t *testing.T, topic string) (log []observation) {
	t.Helper()
	for _, r := range c.records(t, topic) {
		if len(r.Headers) != 1 || r.Headers[0].Key != "h" {
			t.Fatalf("record %s has the headers %v", r.Key, r.Headers)
		}
		log = append(log, observation{position{r.Partition, r.Offset}, content{string(r.Key), string(r.Value), string(r.Headers[0].Value)}})
	}
	return log
}

// verify waits for the end of the workload, and checks its history against the log as franz-go and kcat read it.
func (w *workloadRun) verify(t *testing.T) {
	t.Helper()
	w.awaitEnd(t)
	log := w.workloadLog(t, w.topic)
	var lines []string
	for _, o := range log {
		lines = append(lines, fmt.Sprintf("%d %d %s %s h=%s", o.partition, o.offset, o.key, o.value, o.header))
	}
	check(t, w.history.verify(log))
	out := run(t, "", "kcat", "-b", w.brokers, "-C", "-t", w.topic, "-e", "-X", "check.crcs=true", "-f", `%p %o %k %s %h\n`)
	check(t, sameSet(strings.Split(strings.TrimSpace(out), "\n"), lines))
	w.awaitCommitted(t, w.topic, w.topic)
	t.Logf("%d records, %d read twice", len(log), len(w.history.read)-len(log))
}

// awaitProgress waits until the consumer has read, from each partition, a record that was sent after the call.
func (w *workloadRun) awaitProgress(t *testing.T) {
	t.Helper()
	before, _ := w.history.progress()
	eventually(t, "the workload's progress", func(context.Context) error {
		w.failIfEnded(t)
		if _, reached := w.history.progress(); reached <= before {
			return fmt.Errorf("the consumer is at record %d of %d", reached, before)
		}
		return nil
	})
}

func TestClients(t *testing.T) {
	c := startWhippet(t, 1)
	for _, l := range libraries {
		t.Run(l.name, func(t *testing.T) {
			w := c.startWorkload(t, l)
			go w.feed(l.codecs, func(sent int) bool { return sent < 300 })
			w.verify(t)
			c.checkCodecs(t, l)
		})
	}
}

// checkCodecs proves that the library compressed with each codec. A library may leave some batches uncompressed.
func (c *cluster) checkCodecs(t *testing.T, l library) {
	var used []string
	for _, r := range c.records(t, l.name) {
		used = append(used, allCodecs[r.Attrs.CompressionType()])
	}
	check(t, sameSet(used, l.codecs))
}

func TestFaults(t *testing.T) {
	for _, l := range []library{franzGo, librdkafka, javaClient} {
		t.Run(l.name, func(t *testing.T) { runWithFaults(t, l, 3) })
	}
	// Two of the five nodes have no replica of a given partition, and a reassignment moves replicas.
	t.Run("five-nodes", func(t *testing.T) {
		for _, l := range []library{franzGo, librdkafka, javaClient} {
			t.Run(l.name, func(t *testing.T) { runWithFaults(t, l, 5) })
		}
	})
}

func runWithFaults(t *testing.T, l library, nodes int) {
	w := startWhippet(t, nodes).startWorkload(t, l)
	feeding, stop := context.WithCancel(t.Context())
	defer stop()
	tick := time.Tick(10 * time.Millisecond)
	go w.feed(l.codecs, func(int) bool { <-tick; return feeding.Err() == nil })
	w.awaitProgress(t)
	for _, victim := range []func(*testing.T, string) int32{w.leader, w.coordinator} {
		w.moveLeader(t, w.topic)
		w.awaitProgress(t)
		broker := victim(t, w.topic)
		t.Logf("killing %s", w.nodes[broker].Name())
		w.nodes[broker].Kill()
		w.awaitProgress(t)
		w.restart(t, broker)
		w.awaitProgress(t)
	}
	stop()
	w.verify(t)
}
