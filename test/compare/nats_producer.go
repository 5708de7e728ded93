package main

import (
	"context"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/synadia-io/orbit.go/jetstreamext"
)

// The ways to publish to JetStream, named as in `nats bench js pub`.
const (
	natsSync   = "sync"   // one message at a time
	natsAsync  = "async"  // an acknowledgement per message, awaited per batch
	natsAtomic = "atomic" // an atomic batch, with one acknowledgement
	natsFast   = "fast"   // fast ingest, with an acknowledgement per batch
)

type natsProducer struct {
	topic  *natsTopic
	method string
	nodes  []jetstream.JetStream // a connection to each

	pending [][]jetstream.PubAckFuture // unacknowledged batches of natsAsync
	ingest  jetstreamext.FastPublisher // the open session of natsFast, which serves one stream; nil = none
}

func (t *natsTopic) newProducer(_ context.Context, method string) (producer, error) {
	p := &natsProducer{topic: t, method: method}
	for node := range t.system.addresses {
		js, err := t.system.connect(node)
		if err != nil {
			p.close()
			return nil, err
		}
		p.nodes = append(p.nodes, js)
	}
	return p, nil
}

func (p *natsProducer) send(ctx context.Context, partition int, values [][]byte) error {
	js, subject := p.nodes[p.topic.leaders[partition]], p.topic.streams[partition]
	switch p.method {
	case natsSync:
		_, err := js.Publish(ctx, subject, values[0])
		return err
	case natsAtomic:
		return publishAtomic(ctx, js, subject, values)
	case natsFast:
		return p.publishFast(js, subject, values)
	}
	return p.publishAsync(ctx, js, subject, values)
}

func publishAtomic(ctx context.Context, js jetstream.JetStream, subject string, values [][]byte) error {
	batch := make([]*nats.Msg, len(values))
	for i, value := range values {
		batch[i] = &nats.Msg{Subject: subject, Header: nats.Header{}, Data: value}
	}
	_, err := jetstreamext.PublishMsgBatch(ctx, js, batch, jetstreamext.BatchFlowControl{AckFirst: false}) // one round trip
	return err
}

func (p *natsProducer) publishFast(js jetstream.JetStream, subject string, values [][]byte) (err error) {
	if l := p.topic.load; p.ingest == nil {
		flow := jetstreamext.FastPublishFlowControl{Flow: uint16(l.batch), MaxOutstandingAcks: uint16(l.inFlight), AckTimeout: natsTimeout}
		if p.ingest, err = jetstreamext.NewFastPublisher(js, flow); err != nil {
			return err
		}
	}
	for _, value := range values {
		if _, err := p.ingest.Add(subject, value); err != nil {
			return err
		}
	}
	return nil
}

func (p *natsProducer) publishAsync(ctx context.Context, js jetstream.JetStream, subject string, values [][]byte) (err error) {
	acks := make([]jetstream.PubAckFuture, len(values))
	for i, value := range values {
		if acks[i], err = js.PublishAsync(subject, value); err != nil {
			return err
		}
	}
	p.pending = append(p.pending, acks)
	return p.awaitAcks(ctx, p.topic.load.inFlight-1)
}

// awaitAcks waits until at most so many batches are unacknowledged.
func (p *natsProducer) awaitAcks(ctx context.Context, batches int) error {
	for len(p.pending) > batches {
		for _, ack := range p.pending[0] {
			select {
			case <-ack.Ok():
			case err := <-ack.Err():
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		p.pending = slices.Delete(p.pending, 0, 1)
	}
	return nil
}

func (p *natsProducer) flush(ctx context.Context) error {
	if p.ingest == nil {
		return p.awaitAcks(ctx, 0)
	}
	_, err := p.ingest.Close(ctx)
	p.ingest = nil
	return err
}

func (p *natsProducer) close() {
	for _, js := range p.nodes {
		js.Conn().Close()
	}
}
