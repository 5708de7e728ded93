package kafka

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/test/interop/objstore/s3server"
)

const (
	// The offloaded records exceed what the node and a client read ahead, so the outage reaches every consumer.
	coldRecords, recordsBeforeOutage = 10_000, 100
	outage                           = 60 * time.Second
)

// coldValue is the record at an offset.
func coldValue(offset int64) string { return strings.Repeat(fmt.Sprintf("%07d.", offset), 1024) }

// coldReader is a program that prints the values of a partition from its start. It is held up after recordsBeforeOutage.
type coldReader struct {
	read   atomic.Int64
	done   chan struct{}
	err    error // set before done is closed, like stderr
	stderr bytes.Buffer
}

func startColdReader(t *testing.T, resume <-chan struct{}, command ...string) *coldReader {
	r := &coldReader{done: make(chan struct{})}
	ctx, cancel := context.WithCancel(deadline(t))
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = &r.stderr
	out, err := cmd.StdoutPipe()
	check(t, errors.Join(err, cmd.Start()))
	t.Cleanup(func() { <-r.done })
	go func() {
		defer close(r.done)
		for lines := bufio.NewScanner(out); r.err == nil && lines.Scan(); {
			if offset := r.read.Load(); lines.Text() != coldValue(offset) {
				r.err = fmt.Errorf("at offset %d: got %.100q", offset, lines.Text())
				cancel()
			} else if r.read.Add(1) == recordsBeforeOutage {
				select {
				case <-resume:
				case <-ctx.Done():
				}
			}
		}
		r.err = errors.Join(r.err, cmd.Wait())
	}()
	return r
}

func (r *coldReader) await(t *testing.T, name string, records int64) {
	t.Helper()
	eventually(t, name, func(context.Context) error {
		select {
		case <-r.done:
			if r.err != nil || r.read.Load() < records {
				t.Fatalf("%s ended after %d records: %v\n%s", name, r.read.Load(), r.err, tail(r.stderr.String()))
			}
		default:
		}
		if read := r.read.Load(); read < records {
			return fmt.Errorf("%d of %d records", read, records)
		}
		return nil
	})
}

// TestTieredOutage reads from the bucket into the local log. On the way the S3 server first hangs, and then refuses connections.
func TestTieredOutage(t *testing.T) {
	const topic, total = "cold", coldRecords + 2
	s3 := s3server.Start(t, "minio")
	c := startWhippet(t, 3, "tiered.location = 's3://"+s3server.Bucket+"/tiered'")
	c.createTopic(t, topic, 1, "remote.storage.enable=true", "segment.bytes=4194304", "local.retention.bytes=4194304")
	producer := c.open(t, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	var records []*kgo.Record
	for offset := range int64(total) {
		records = append(records, kgo.StringRecord(coldValue(offset)))
	}
	check(t, producer.ProduceSync(deadline(t), records[:coldRecords]...).FirstErr())
	var localStart int64
	eventually(t, "the offload", func(ctx context.Context) error {
		starts, err := c.admin.ListLocalLogStartOffsets(ctx, topic)
		if localStart = starts[topic][0].Offset; localStart < coldRecords*8/10 {
			return errors.Join(err, starts.Error(), fmt.Errorf("the local log starts at %d", localStart))
		}
		return nil
	})

	resume, count := make(chan struct{}), fmt.Sprint(total)
	readers := map[string]*coldReader{
		"Java": startColdReader(t, resume, java(t, "kafka", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", c.brokers,
			"--topic", topic, "--from-beginning", "--max-messages", count, "--command-property", "group.protocol=consumer")...),
		"librdkafka": startColdReader(t, resume, "kcat", "-b", c.brokers, "-C", "-t", topic, "-o", "beginning", "-c", count,
			"-X", "check.crcs=true", "-X", "queued.max.messages.kbytes=1024"),
		"Iggy": startColdReader(t, resume, append(python("retrying_reader_iggy.py")(t), c.nodes[0].Address(), topic, count)...),
	}
	for name, r := range readers {
		r.await(t, name, recordsBeforeOutage)
	}
	check(t, s3.Signal(syscall.SIGSTOP))
	close(resume)
	for i, record := range records[coldRecords:] {
		if i == 1 {
			check(t, s3.Kill())
		}
		time.Sleep(outage / 2)
		check(t, producer.ProduceSync(deadline(t), record).FirstErr())
		if got := run(t, "", "kcat", "-b", c.brokers, "-C", "-t", topic, "-o", "-1", "-c", "1"); got != string(record.Value)+"\n" {
			t.Errorf("the last record during the outage: %.20q", got)
		}
	}
	for name, r := range readers {
		if t.Logf("%s waits at offset %d", name, r.read.Load()); r.read.Load() >= localStart {
			t.Errorf("the outage has not reached %s: the local log starts at %d", name, localStart)
		}
	}
	s3.Restart()
	for name, r := range readers {
		r.await(t, name, total)
	}
	run(t, "", c.cli("tier", "verify", "--deep")...)
}
