package disks

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

// queueName is that of the queues and of the Go client's group.
const queueName = "workers"

// report takes a record that a client has sent or received.
type report func(name string, at position)

// consumer reads a topic until ctx ends, and continues where it has left off at its next run. Its settings are its library's defaults.
type consumer struct {
	name, topic string
	kafkaGroup  bool // its offsets are those of the Kafka group of its name
	run         func(ctx context.Context, got report) error
}

func (l *load) consumers() []consumer {
	all := []consumer{
		l.franzConsumer("events"), l.franzConsumer("archive"), l.goConsumer("events"), l.queueWorker("jobs"),
		l.iggyConsumer("iggy-0.11", *python), l.iggyConsumer("iggy-0.12", *python012),
	}
	if l.ledgers["events-cached"] != nil {
		all = append(all, l.franzConsumer("events-cached"), l.goConsumer("events-cached"), l.queueWorker("jobs-cached"))
	}
	state := l.t.TempDir()
	for _, kind := range []string{"librdkafka", "librdkafka-explicit", "librdkafka-own-offsets", "aiokafka", "kafka-python"} {
		all = append(all, l.programConsumer(kind, *python, "programs/kafka_consumers.py", kind, l.site.bootstrap(), "events", state))
	}
	for _, kind := range []string{"java", "streams"} {
		all = append(all, l.programConsumer(kind, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", *classPath, "Consumers",
			kind, l.site.bootstrap(), "events", state))
	}
	return all
}

func (l *load) franzConsumer(topic string) consumer {
	name := "franz-go-" + topic
	return consumer{name, topic, true, func(ctx context.Context, got report) error {
		c := l.kafkaClient(kgo.ConsumerGroup(name), kgo.ConsumeTopics(topic))
		defer c.Close()
		for ctx.Err() == nil {
			for r := range c.PollFetches(ctx).RecordsAll() {
				got(nameOf(r.Value), position{r.Partition, r.Offset})
			}
		}
		return nil
	}}
}

func (l *load) goConsumer(topic string) consumer {
	return consumer{"go-" + topic, topic, false, func(ctx context.Context, got report) error {
		c := l.client.Consumer(stream, topic, queueName, client.InGroup())
		for m, err := range c.Messages(ctx) {
			if err == nil {
				got(nameOf(m.Payload), position{int32(m.Partition), int64(m.Offset)})
			}
		}
		closing, cancel := context.WithTimeout(context.Background(), harness.Patience)
		defer cancel()
		return c.Close(closing)
	}}
}

func (l *load) queueWorker(topic string) consumer {
	return consumer{"queue-" + topic, topic, false, func(ctx context.Context, got report) error {
		return l.client.Queue(stream, topic, queueName).Work(ctx, func(_ context.Context, d client.Delivery) error {
			got(nameOf(d.Payload), position{int32(d.Partition), int64(d.Offset)})
			return nil
		})
	}}
}

// iggyConsumer is started again when it has lost its node, as the manual recommends.
func (l *load) iggyConsumer(name, interpreter string) consumer {
	command := []string{interpreter, "programs/iggy.py", "consume", l.site.Node(0).Addr(), "signals", name}
	return consumer{name, "signals", false, func(ctx context.Context, got report) error {
		for ctx.Err() == nil {
			_ = l.runProgram(ctx, name, command, got) // its log has the error
		}
		return nil
	}}
}

func (l *load) programConsumer(name string, command ...string) consumer {
	return consumer{name, "events", name != "librdkafka-own-offsets", func(ctx context.Context, got report) error {
		return l.runProgram(ctx, name, command, got)
	}}
}

// runProgram runs a client that prints "PARTITION OFFSET NAME" for each record, and ends when its standard input does.
func (l *load) runProgram(ctx context.Context, name string, command []string, got report) error {
	log, err := os.OpenFile(filepath.Join(l.t.ArtifactDir(), name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = log
	cmd.WaitDelay = time.Minute
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	cmd.Cancel = func() error { return input.Close() }
	err = errors.Join(inputErr, outputErr, cmd.Start())
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var at position
		var record string
		_, err := fmt.Sscan(lines.Text(), &at.partition, &at.offset, &record)
		if err == nil {
			got(record, at)
		}
	}
	err = cmd.Wait()
	if !cmd.ProcessState.Success() {
		return fmt.Errorf("%w; see %s", err, log.Name())
	}
	return nil
}

// groupsOf returns the Kafka groups of some consumers.
func groupsOf(consumers []consumer) []consumer {
	return slices.DeleteFunc(slices.Clone(consumers), func(c consumer) bool { return !c.kafkaGroup })
}
