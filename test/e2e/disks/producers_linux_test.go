package disks

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// stream holds the topics that have plain Kafka names.
const stream = "kafka"

// pace is the pause between two sends of a producer.
const pace = 25 * time.Millisecond

// topic is a topic with its producer.
type topic struct {
	name       string
	partitions int32
	configs    map[string]string
	valueSize  int
	produce    func(*load, context.Context, *ledger)

	cached        bool // it has write.caching
	compacted     bool
	trimmed       bool // retention deletes its oldest records
	duplicates    bool // its producer is not idempotent
	transactional bool
}

// caching says which topics of a load have write.caching.
type caching int

const (
	someCache caching = iota // three more topics beside the default ones
	noneCache
	allCache // so that each library's consumer reads records that are then lost
)

func (t topic) withCaching() topic {
	configs := map[string]string{"write.caching": "true"}
	maps.Copy(configs, t.configs)
	t.configs = configs
	t.cached = true
	return t
}

func topics(mode caching) []topic {
	const mebibyte = "1048576"
	all := []topic{
		{name: "events", partitions: 2, produce: (*load).produceRecords},
		{name: "signals", partitions: 1, produce: (*load).produceWithIggyClient, duplicates: true},
		{name: "jobs", partitions: 2, produce: (*load).produceMessages},
		{name: "transfers", partitions: 2, produce: (*load).produceTransactions, transactional: true},
		{name: "table", partitions: 1, produce: (*load).produceRecords, compacted: true, configs: map[string]string{
			"cleanup.policy": "compact", "max.compaction.lag.ms": "2000",
		}},
		{name: "ring", partitions: 1, produce: (*load).produceRecords, valueSize: 16 << 10, trimmed: true, configs: map[string]string{
			"segment.bytes": mebibyte, "retention.bytes": "3145728",
		}},
		{name: "archive", partitions: 1, produce: (*load).produceRecords, valueSize: 4 << 10, configs: map[string]string{
			"segment.bytes": mebibyte, "remote.storage.enable": "true", "local.retention.ms": "1000",
		}},
	}
	switch mode {
	case someCache:
		for _, t := range []topic{all[0], all[2], all[3]} {
			t.name += "-cached"
			all = append(all, t.withCaching())
		}
	case allCache:
		for i, t := range all {
			all[i] = t.withCaching()
		}
	case noneCache:
	}
	return all
}

func valueOf(name string, size int) []byte {
	return append([]byte(name+" "), bytes.Repeat([]byte{'x'}, size)...)
}

func nameOf(value []byte) string {
	name, _, _ := bytes.Cut(value, []byte(" "))
	return string(name)
}

// eachSend calls send at the producers' pace, except while they are paused.
func (l *load) eachSend(ctx context.Context, send func(number int)) {
	ticker := time.NewTicker(pace)
	defer ticker.Stop()
	for number := 0; ; number++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		l.producing.RLock()
		send(number)
		l.producing.RUnlock()
	}
}

func (l *load) kafkaClient(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(l.site.kafkaAddresses()...))...)
	if err != nil {
		panic(err) // the options are constant
	}
	return c
}

// producerOptions leave the values uncompressed, so that segments fill up.
var producerOptions = []kgo.Opt{
	kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
}

// produceRecords writes with franz-go. In a compacted topic every tenth key is never written again, and only those records must stay.
func (l *load) produceRecords(ctx context.Context, book *ledger) {
	c := l.kafkaClient(append([]kgo.Opt{kgo.ProducerOnDataLossDetected(book.noteRefusedSequence)}, producerOptions...)...)
	defer c.Close()
	t := book.topic
	l.eachSend(ctx, func(number int) {
		name := fmt.Sprint("r", number)
		r := &kgo.Record{Topic: t.name, Partition: int32(number) % t.partitions, Value: valueOf(name, t.valueSize)}
		r.Key = fmt.Append(nil, number%7)
		if number%10 == 0 {
			r.Key = []byte(name)
		}
		if c.ProduceSync(ctx, r).FirstErr() == nil && (!t.compacted || number%10 == 0) {
			book.acknowledge(name, position{r.Partition, r.Offset})
		}
	})
}

// produceMessages writes with the Go client.
func (l *load) produceMessages(ctx context.Context, book *ledger) {
	l.eachSend(ctx, func(number int) {
		name := fmt.Sprint("m", number)
		partition := int32(number) % book.topic.partitions
		sent, err := l.client.Send(ctx, stream, book.topic.name, wire.PartitionID(uint32(partition)), client.Message{Payload: []byte(name)})
		if err == nil {
			book.acknowledge(name, position{partition, int64(sent.Offset)})
		}
	})
}

// produceTransactions writes to all partitions at once, and aborts every third transaction. After an error it replaces its producer.
func (l *load) produceTransactions(ctx context.Context, book *ledger) {
	options := append([]kgo.Opt{kgo.TransactionalID(book.topic.name), kgo.TransactionTimeout(20 * time.Second)}, producerOptions...)
	c := l.kafkaClient(options...)
	defer func() { c.Close() }()
	l.eachSend(ctx, func(number int) {
		if transact(ctx, c, book, number) != nil {
			c.Close()
			c = l.kafkaClient(options...)
		}
	})
}

func transact(ctx context.Context, c *kgo.Client, book *ledger, number int) error {
	commit := number%3 != 0
	var records []*kgo.Record
	for partition := range book.topic.partitions {
		name := fmt.Sprint("t", number, "-", partition)
		records = append(records, &kgo.Record{Topic: book.topic.name, Partition: partition, Value: []byte(name)})
		if !commit {
			book.abort(name)
		}
	}
	err := c.BeginTransaction()
	if err != nil {
		return err
	}
	written := make([]time.Time, len(records)) // a power failure can fall between two of them
	var sends errgroup.Group
	for i, r := range records {
		sends.Go(func() error {
			result := c.ProduceSync(ctx, r)
			written[i] = time.Now()
			return result.FirstErr()
		})
	}
	err = sends.Wait()
	if err != nil {
		return err
	}
	err = c.EndTransaction(ctx, kgo.TransactionEndTry(commit))
	if err != nil || !commit {
		return err
	}
	for i, r := range records {
		book.commit(string(r.Value), position{r.Partition, r.Offset}, written[i])
	}
	return nil
}

// produceWithIggyClient writes with Iggy's Python client. A supervisor starts it again when it has lost its node.
func (l *load) produceWithIggyClient(ctx context.Context, book *ledger) {
	for life := 0; ctx.Err() == nil; life++ {
		command := []string{*python, "programs/iggy.py", "produce", l.site.Node(0).Addr(), book.topic.name, fmt.Sprint("s", life, "-")}
		_ = l.runProgram(ctx, "iggy-producer", command, book.acknowledge) // its log has the error
	}
}
