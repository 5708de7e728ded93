package kafka

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A copier is a program that takes the brokers as its argument, and copies the topic "input" to "output" until it is killed. It commits the
// offsets of the group "copier" in the transaction of the outputs. It aborts some transactions after their records are stored, the first
// one included, and then rewinds. It exits on an error that its library calls fatal.
type copier struct {
	name    string
	program func(*testing.T) []string
}

func javaCopier(set, class string) func(*testing.T) []string {
	return func(t *testing.T) []string { return ownJava(t, set, class) }
}

// faultCopiers are static members, so that an instance need not wait for the session of its predecessor to expire. With the second argument
// "consumer" they are dynamic members with that group protocol.
var faultCopiers = []copier{
	{"franz-go", goCopier("franz-go")},
	{"librdkafka", python("copier_librdkafka.py")},
	{"java", javaCopier("kafka", "Copier")},
}

func TestTransactionFaults(t *testing.T) {
	for _, c := range faultCopiers {
		t.Run(c.name, func(t *testing.T) {
			command := c.program(t)
			p := startPipeline(t, startWhippet(t, 3))
			command = append(command, p.brokers)
			p.runFaults(t, func() []string { return command })

			t.Log("replacing a paused instance, which then resumes")
			p.pauseInTransaction(t)
			zombie, name := p.program, fmt.Sprint("instance-", p.instances)
			p.start(t, command)
			check(t, zombie.Signal(syscall.SIGCONT))
			if awaitExit(t, zombie) == nil {
				t.Error("the replaced instance ended without an error")
			}
			expect(t, tail(readLog(t, name)), `(?i)fenced|old epoch`)
			p.verify(t)
		})
	}
}

func TestTransactions(t *testing.T) {
	for _, c := range []copier{
		{"sarama", goCopier("sarama")},
		{"kafka-python", python("copier_kafka_python.py")},
		{"aiokafka", python("copier_aiokafka.py")},
		{"kafkajs", nodeJS("copier_kafkajs.cjs")},
		{"spring", javaCopier("spring", "SpringCopier")},
	} {
		t.Run(c.name, func(t *testing.T) {
			command := c.program(t)
			p := startPipeline(t, startWhippet(t, 3))
			for range 300 {
				p.send(t.Context())
			}
			p.start(t, append(command, p.brokers))
			p.verify(t)
		})
	}
}

// Each instance has a new state directory, and so a new transactional id. The transaction of a killed instance must time out before the
// next one can restore its counts from the changelog, which is compacted meanwhile.
func TestStreamsExactlyOnce(t *testing.T) {
	command := ownJava(t, "kafka", "StreamsCounter")
	p := startPipeline(t, startWhippet(t, 3))
	p.runFaults(t, func() []string { return slices.Concat(command, []string{p.brokers, t.TempDir()}) })
	p.verify(t)
	p.awaitRecords(t, pipelineGroup+"-totals-changelog", func(records []*kgo.Record) error {
		if len(records) != pipelineKeys {
			return fmt.Errorf("%d records for %d keys: not compacted yet", len(records), pipelineKeys)
		}
		return nil
	})
}

// Flink finds the transactions that an instance has left open by probing ids (INCREMENTING), or with the admin APIs (POOLING).
func TestFlink(t *testing.T) {
	for _, naming := range []string{"INCREMENTING", "POOLING"} {
		t.Run(naming, func(t *testing.T) {
			job, dir := ownJava(t, "flink", "FlinkCopier"), t.TempDir()
			p := startPipeline(t, startWhippet(t, 3))
			command := func() []string { return slices.Concat(job, []string{p.brokers, naming, dir}, latestCheckpoint(t, dir)) }
			p.runFaults(t, command)

			t.Log("halting the job between a checkpoint and its commit, and killing that transaction's coordinator")
			halt := filepath.Join(dir, "halt")
			check(t, os.WriteFile(halt, nil, 0o600))
			expect(t, fmt.Sprint(awaitExit(t, p.program)), `exit status 42`)
			check(t, os.Remove(halt))
			open, err := p.transactions(deadline(t), "Ongoing")
			if err != nil || len(open) == 0 {
				t.Fatalf("%d open transactions: %v", len(open), err)
			}
			p.nodes[open[0].Coordinator].Kill()
			p.start(t, command())
			p.restart(t, open[0].Coordinator)
			p.verify(t)
			if naming == "POOLING" {
				return // it reuses an id before the next checkpoint is complete, so a restored job may find its commit fenced
			}
			for i := range p.instances { // each restored instance repeats the commits of its checkpoint
				if log := readLog(t, fmt.Sprint("instance-", i+1)); strings.Contains(log, "Unable to commit transaction") {
					t.Errorf("instance %d reported possible data loss", i+1)
				}
			}
		})
	}
}

// latestCheckpoint returns the directory of Flink's newest complete checkpoint, if there is one.
func latestCheckpoint(t *testing.T, dir string) (latest []string) {
	complete, err := filepath.Glob(filepath.Join(dir, "*", "chk-*", "_metadata"))
	check(t, err)
	highest := 0
	for _, file := range complete {
		var id int
		_, err := fmt.Sscanf(filepath.Base(filepath.Dir(file)), "chk-%d", &id)
		if check(t, err); id > highest {
			highest, latest = id, []string{filepath.Dir(file)}
		}
	}
	return latest
}

// readWithIggy returns the payloads that Iggy's Python client has not read before.
func (c *cluster) readWithIggy(t *testing.T, topic string, partitions int) []string {
	t.Helper()
	return strings.Fields(run(t, "", append(python("reader_iggy.py")(t), c.nodes[0].Address(), topic, fmt.Sprint(partitions))...))
}

func TestIggyReadsCommitted(t *testing.T) {
	c := startWhippet(t, 3)
	c.createTopic(t, "orders", 1)
	expectNext := func(want ...string) {
		t.Helper()
		if got := c.readWithIggy(t, "orders", 1); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	end := func(producer *kgo.Client, outcome kgo.TransactionEndTry) {
		t.Helper()
		check(t, producer.EndTransaction(deadline(t), outcome))
		c.awaitStable(t, "orders")
	}
	end(c.beginTransaction(t, "a", "orders", "aborted-first"), kgo.TryAbort)
	expectNext()
	end(c.beginTransaction(t, "b", "orders", "committed"), kgo.TryCommit)
	open := c.beginTransaction(t, "c", "orders", "open")
	c.produce(t, "orders", "plain")
	expectNext("committed")
	end(open, kgo.TryCommit)
	end(c.beginTransaction(t, "d", "orders", "aborted-last"), kgo.TryAbort)
	expectNext("open", "plain")
	expectNext()
}
