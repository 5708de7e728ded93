package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// kafka is an installation of Apache Kafka.
type kafka struct {
	jars    string
	options []string // more for the JVM
}

func newKafka(ctx context.Context, bin string) (*kafka, error) {
	return fetchJars(ctx, filepath.Join(bin, "kafka"), "kafka/pom.xml")
}

// fetchJars has Maven put the jars that a pom names into a directory, unless that exists.
func fetchJars(ctx context.Context, dir, pom string, flags ...string) (*kafka, error) {
	k := &kafka{jars: dir}
	if _, err := os.Stat(k.jars); err == nil {
		return k, nil
	}
	fmt.Fprintln(os.Stderr, "fetching the jars of", pom)
	flags = append(flags, "--batch-mode", "--quiet", "--file", pom, "dependency:copy-dependencies", "-DoutputDirectory="+k.jars)
	return k, runCommand(ctx, "mvn", flags...)
}

// java runs a class of the jars.
func (k *kafka) java(ctx context.Context, heap, class string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "java", append(append(k.javaOptions(heap), class), args...)...)
}

// javaOptions are those that the scripts of the broker give.
func (k *kafka) javaOptions(heap string) []string {
	return append([]string{
		"-Xmx" + heap, "-Xms" + heap, "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-Djava.awt.headless=true", "-cp", filepath.Join(k.jars, "*"),
	}, k.options...)
}

// kafkaSystem drives Kafka with franz-go.
type kafkaSystem struct{ *cluster }

func (k kafkaSystem) nodes() *servers { return &k.servers }

func (kafkaSystem) clients(load) []string { return []string{"franz-go"} }

func (k kafkaSystem) newTopic(ctx context.Context, l load) (topic, error) {
	var configs map[string]*string
	if l.durable {
		configs = map[string]*string{"flush.messages": new("1")}
	}
	name, err := k.createTopic(ctx, l.partitions, configs)
	return &kafkaTopic{k.cluster, name, l}, err
}

type kafkaTopic struct {
	cluster *cluster
	name    string
	load    load
}

func (t *kafkaTopic) count(ctx context.Context) (int, error) {
	return t.cluster.countRecords(ctx, t.name)
}

func (t *kafkaTopic) remove(ctx context.Context) error {
	_, err := t.cluster.admin.DeleteTopic(ctx, t.name)
	return err
}

// batchBytes is the size of a batch on the wire, with up to 10 bytes around each payload. franz-go accepts no limit below 512.
func (t *kafkaTopic) batchBytes() int { return max(t.load.batch*(t.load.size+10)+100, 512) }

// kafkaProducer is an idempotent producer with acks=all. It has a client of its own, so batches of different producers are never merged.
type kafkaProducer struct {
	client      *kgo.Client
	synchronous bool
	failure     firstError
}

func (t *kafkaTopic) newProducer(context.Context, string) (producer, error) {
	// A batch leaves when it is full, or at the end of ProduceSync. The linger only keeps franz-go from sending a part of it earlier.
	client, err := t.cluster.client(append(retryEvery(100*time.Millisecond), kgo.DefaultProduceTopic(t.name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(t.batchBytes())), kgo.MaxBufferedRecords(t.load.buffered()),
		kgo.ProducerLinger(100*time.Millisecond))...)
	return &kafkaProducer{client: client, synchronous: t.load.inFlight == 1}, err
}

func (p *kafkaProducer) send(ctx context.Context, partition int, values [][]byte) error {
	records, batch := make([]kgo.Record, len(values)), make([]*kgo.Record, len(values))
	for i, value := range values {
		records[i].Partition, records[i].Value = int32(partition), value
		batch[i] = &records[i]
	}
	if p.synchronous {
		return p.client.ProduceSync(ctx, batch...).FirstErr()
	}
	done := func(_ *kgo.Record, err error) { p.failure.set(err) }
	for _, r := range batch {
		p.client.Produce(ctx, r, done)
	}
	return p.failure.get()
}

func (p *kafkaProducer) flush(ctx context.Context) error {
	p.failure.set(p.client.Flush(ctx))
	return p.failure.get()
}

func (p *kafkaProducer) close() { p.client.Close() }

// read fetches as much at once as Whippet's consumer has in flight, and at least franz-go's default.
func (t *kafkaTopic) read(ctx context.Context, messages int, begin func()) (tally, error) {
	client, err := t.cluster.client(kgo.FetchMaxPartitionBytes(int32(max(t.load.inFlight*t.batchBytes(), 1<<20))))
	if err != nil {
		return tally{}, err
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return tally{}, err
	}
	begin()
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{t.name: {0: kgo.NewOffset().At(0)}})
	return fetchRecords(ctx, client, messages, func(*kgo.Record) {})
}
