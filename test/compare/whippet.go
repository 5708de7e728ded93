package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

const whippetStream = "bench"

// whippetSystem drives Whippet with its own client and protocol.
type whippetSystem struct {
	*cluster

	root  *client.Client
	token string // spares each connection a password hash
}

func (w *whippetSystem) nodes() *servers { return &w.servers }

func (*whippetSystem) clients(load) []string { return []string{"client"} }

func (w *whippetSystem) start(ctx context.Context) (err error) {
	if err := w.cluster.start(ctx); err != nil {
		return err
	}
	if w.root, err = w.connect(ctx, client.Options{Username: "iggy", Password: "iggy"}); err != nil {
		return err
	}
	if w.token, err = w.root.CreateToken(ctx, "compare", 24*time.Hour); err != nil {
		return err
	}
	_, err = w.root.CreateStream(ctx, whippetStream)
	return err
}

func (w *whippetSystem) stop(graceful bool) {
	if w.root != nil {
		_ = w.root.Close() // the measurements are complete
	}
	w.cluster.stop(graceful)
}

func (w *whippetSystem) connect(ctx context.Context, o client.Options) (*client.Client, error) {
	o.Addresses = w.native
	c, err := client.New(o)
	if err != nil {
		return nil, err
	}
	if err := c.Connect(ctx); err != nil {
		_ = c.Close() // it never connected
		return nil, err
	}
	return c, nil
}

func (w *whippetSystem) newTopic(ctx context.Context, l load) (topic, error) {
	w.topics++
	t := &whippetTopic{w, fmt.Sprintf("bench-%d", w.topics), l}
	config := client.TopicConfig{Partitions: uint32(l.partitions), Persisted: l.durable, ReplicationFactor: uint32(len(w.addresses))}
	_, err := w.root.CreateTopic(ctx, whippetStream, t.name, config)
	return t, err
}

type whippetTopic struct {
	system *whippetSystem
	name   string
	load   load
}

func (t *whippetTopic) count(ctx context.Context) (int, error) {
	details, err := t.system.root.Topic(ctx, whippetStream, t.name)
	if err != nil {
		return 0, err
	}
	return int(details.MessagesCount), nil
}

func (t *whippetTopic) remove(ctx context.Context) error {
	return t.system.root.DeleteTopic(ctx, whippetStream, t.name)
}

func (t *whippetTopic) connect(ctx context.Context) (*client.Client, error) {
	return t.system.connect(ctx, client.Options{Token: t.system.token, InFlight: t.load.inFlight})
}

// whippetProducer uses Send if one batch is in flight, and otherwise the batching producer.
type whippetProducer struct {
	client    *client.Client
	topic     string
	batcher   *client.Producer // nil with Send
	partition uint32           // of the batch that is being enqueued
	messages  []client.Message
}

func (t *whippetTopic) newProducer(ctx context.Context, _ string) (producer, error) {
	c, err := t.connect(ctx)
	if err != nil {
		return nil, err
	}
	p := &whippetProducer{client: c, topic: t.name}
	if l, bytes := t.load, t.load.size+wire.MessageHeaderSize; l.inFlight > 1 {
		p.batcher = c.Producer(whippetStream, t.name, client.WithPartitioner(p), client.WithLinger(100*time.Millisecond),
			client.WithBatchMessages(l.batch), client.WithBatchBytes(l.batch*bytes+wire.BatchHeaderSize),
			client.WithMaxBufferedBytes(l.buffered()*bytes))
	}
	return p, nil
}

// Partition implements client.Partitioner.
func (p *whippetProducer) Partition(*client.Message, uint32) uint32 { return p.partition }

func (p *whippetProducer) send(ctx context.Context, partition int, values [][]byte) error {
	p.partition, p.messages = uint32(partition), p.messages[:0]
	for _, value := range values {
		if p.batcher == nil {
			p.messages = append(p.messages, client.Message{Payload: value})
		} else if err := p.batcher.Enqueue(ctx, client.Message{Payload: value}, nil); err != nil {
			return err
		}
	}
	if p.batcher != nil {
		return nil
	}
	_, err := p.client.Send(ctx, whippetStream, p.topic, wire.PartitionID(p.partition), p.messages...)
	return err
}

func (p *whippetProducer) flush(ctx context.Context) error {
	if p.batcher == nil {
		return nil
	}
	return p.batcher.Flush(ctx)
}

func (p *whippetProducer) close() { _ = p.client.Close() } // flush has reported every failure

// read polls consecutive ranges of offsets over one connection, several at a time.
func (t *whippetTopic) read(ctx context.Context, messages int, begin func()) (got tally, err error) {
	c, err := t.connect(ctx)
	if err != nil {
		return got, err
	}
	defer c.Close()
	if err := c.Warm(ctx, whippetStream, t.name); err != nil {
		return got, err
	}
	begin()
	var claimed atomic.Int64
	parts, batch := make([]tally, t.load.inFlight), t.load.batch
	err = concurrently(len(parts), func(i int) (err error) {
		for err == nil {
			from := int(claimed.Add(int64(batch))) - batch
			if from >= messages {
				break
			}
			var part tally
			part, err = t.poll(ctx, c, from, min(batch, messages-from))
			parts[i].merge(part)
		}
		return err
	})
	for _, part := range parts {
		got.merge(part)
	}
	return got, err
}

// poll reads a number of messages from an offset on.
func (t *whippetTopic) poll(ctx context.Context, c *client.Client, from, messages int) (got tally, err error) {
	for got.records < messages {
		offset := uint64(from + got.records)
		polled, err := c.Poll(ctx, client.PollRequest{
			Stream: whippetStream, Topic: t.name, Strategy: wire.FromOffset(offset), Count: uint32(messages - got.records),
		})
		if err != nil {
			return got, err
		}
		empty := polled.Count == 0
		for m := range polled.PolledMessages.Messages() {
			got.add(m.Payload)
		}
		if polled.Release(); empty {
			return got, fmt.Errorf("no message at offset %d", offset)
		}
	}
	return got, nil
}
