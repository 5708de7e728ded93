package chaos

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

const (
	groupMembers = 2
	sendWindow   = 100
	restartPause = 200 * time.Millisecond
)

// startGoClient starts a synchronous producer, a pipelined one and a consumer group.
func (w *workload) startGoClient() {
	synchronous, _ := w.cluster.Client(w.t, 0)
	w.produce("go", 1, func(partition uint32, s *harness.Send, done func(harness.Record)) {
		done(s.Confirm(synchronous.Send(w.t.Context(), stream, topic, wire.PartitionID(partition), s.ClientMessages()...)))
	})

	w.produce("go-pipelined", sendWindow, w.pipelinedSender(topic, partitions))

	g := w.newGroup("go")
	for range groupMembers {
		member, _ := w.cluster.Client(w.t, 0)
		w.supervise("a member of group go", func() error {
			for m, err := range member.Consumer(stream, topic, g.name, client.InGroup()).Messages(w.consuming) {
				if err != nil {
					return err
				}
				g.receive(position{m.Partition, m.Offset}, m.Payload)
			}
			return nil
		})
	}
}

func (w *workload) pipelinedSender(topic string, partitions uint32) sendFunc {
	pipelined, _ := w.cluster.Client(w.t, 0)
	var producers []*client.Producer
	for partition := range partitions {
		p := pipelined.Producer(stream, topic, client.WithPartitioner(client.FixedPartition(partition)), client.ContinueOnUnknown())
		w.t.Cleanup(func() { _ = p.Close(context.Background()) }) // the checker has the outcomes
		producers = append(producers, p)
	}
	return func(partition uint32, s *harness.Send, done func(harness.Record)) {
		confirm := func(c client.Confirmation, err error) { done(s.Confirm(c, err)) }
		if err := producers[partition].Enqueue(w.t.Context(), s.ClientMessages()[0], confirm); err != nil {
			done(s.End(harness.Refused, false, 0, err))
		}
	}
}

// supervise restarts a consumer that ends, as its operator would.
func (w *workload) supervise(name string, consume func() error) {
	w.consumerTasks.Go(func() {
		var logged time.Time
		for err := consume(); clock.Sleep(w.consuming, restartPause); err = consume() {
			if time.Since(logged) > slowSend {
				w.t.Logf("%s is restarted: %v", name, err)
				logged = time.Now()
			}
		}
	})
}

// startFranz starts an idempotent producer and a consumer group of franz-go.
func (w *workload) startFranz() {
	w.produce("franz-go", sendWindow, w.franzSender(kafkaTopic))

	g := w.newGroup("franz-go")
	for range groupMembers {
		member := w.connectFranz(kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(kafkaTopic), kgo.HeartbeatInterval(500*time.Millisecond),
			kgo.FetchMaxWait(500*time.Millisecond))
		w.supervise("a member of group franz-go", func() error { return pollFranz(w.consuming, member, g.receive) })
	}
}

func (w *workload) connectFranz(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.DialTLSConfig(w.cluster.Options.ClientTLS),
		kgo.SeedBrokers(w.addresses((*harness.Node).KafkaAddr, false)...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.WithContext(w.t.Context()))...)
	must(w.t, err)
	w.t.Cleanup(c.Close)
	return c
}

func (w *workload) franzSender(topic string, options ...kgo.Opt) sendFunc {
	producer := w.connectFranz(append(options, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(stepLimit))...)
	context.AfterFunc(w.t.Context(), producer.Close) // fails the records in flight
	return func(partition uint32, s *harness.Send, done func(harness.Record)) {
		record := &kgo.Record{Partition: int32(partition), Value: s.Messages[0].Payload}
		producer.Produce(w.t.Context(), record, func(r *kgo.Record, err error) { done(endSend(s, r.Offset, err)) })
	}
}

// pollFranz consumes until the first error.
func pollFranz(ctx context.Context, c *kgo.Client, receive func(position, []byte)) error {
	for {
		fetches := c.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { receive(position{uint32(r.Partition), uint64(r.Offset)}, r.Value) })
		if err := fetches.Err(); err != nil {
			return err
		}
	}
}

// endSend records the outcome of a client whose errors do not say whether the message was stored. A negative offset is unknown.
func endSend(s *harness.Send, offset int64, err error) harness.Record {
	if err != nil {
		return s.End(harness.Unknown, false, 0, err)
	}
	return s.End(harness.Acknowledged, offset >= 0, uint64(offset), nil)
}

func (w *workload) addresses(of func(*harness.Node) string, onlyRunning bool) (addresses []string) {
	for _, n := range w.cluster.Nodes() {
		if !onlyRunning || n.Running() {
			addresses = append(addresses, of(n))
		}
	}
	return addresses
}

// script is a running clients.py.
type script struct {
	cmd    *exec.Cmd
	input  io.Writer
	output *bufio.Reader
	stderr strings.Builder
}

func (w *workload) startScript(ctx context.Context, role string, addresses []string) (*script, error) {
	s := &script{cmd: exec.CommandContext(ctx, *python, "clients.py", role, strings.Join(addresses, ","), stream, topic)}
	s.cmd.Env = append(s.cmd.Environ(), "CA_FILE="+w.caFile)
	s.cmd.Stderr = &s.stderr
	input, inErr := s.cmd.StdinPipe()
	output, outErr := s.cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	s.input, s.output = input, bufio.NewReader(output)
	return s, s.cmd.Start()
}

// stop returns the script's last words.
func (s *script) stop() error {
	_ = s.cmd.Process.Kill() // it may have exited
	err := s.cmd.Wait()
	lines := strings.Split(strings.TrimSpace(s.stderr.String()), "\n")
	return fmt.Errorf("%w: %s", err, lines[len(lines)-1])
}

// startPython starts a producer and a consumer group of one of the Python clients. A script exits on any error and is started again.
func (w *workload) startPython(name string, address func(*harness.Node) string) {
	var producer *script
	w.t.Cleanup(func() {
		if producer != nil {
			_ = producer.stop()
		}
	})
	w.produce(name, 1, func(partition uint32, s *harness.Send, done func(harness.Record)) {
		var offset int64
		var err error
		if producer == nil {
			if producer, err = w.startScript(w.t.Context(), name+"-producer", w.addresses(address, true)); err != nil {
				producer = nil
				done(s.End(harness.Refused, false, 0, err))
				return
			}
		}
		if _, err = fmt.Fprintf(producer.input, "%d %x\n", partition, s.Messages[0].Payload); err == nil {
			_, err = fmt.Fscanln(producer.output, &offset)
		}
		if err != nil {
			err, producer = producer.stop(), nil
		}
		done(endSend(s, offset, err))
	})

	g := w.newGroup(name)
	w.supervise("the member of group "+name, func() error {
		member, err := w.startScript(w.consuming, name+"-consumer", w.addresses(address, true))
		if err != nil {
			return err
		}
		for {
			var at position
			var payload []byte
			if _, err := fmt.Fscanf(member.output, "%d %d %x\n", &at.partition, &at.offset, &payload); err != nil {
				return member.stop()
			}
			g.receive(at, payload)
		}
	})
}
