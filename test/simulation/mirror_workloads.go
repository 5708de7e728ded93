package simulation

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const mirrorProbeName = "mirror probe"

// mirrorProbe runs in every plan with a mirror. It writes to and reads from all mirror topics through the cluster.
var mirrorProbe = workload{name: mirrorProbeName, run: probeMirror, mirrored: true}

func probeMirror(a *actor) {
	defer a.helpers.Wait()
	a.fork("producer", func(a *actor) { a.produceToMirror(a.mirror.newWriter(a.rng), a.mirror.topics...) })
	c := a.connect()
	defer a.closeClient(c)
	for a.pause(time.Second) {
		if t := pick(a.rng, a.mirror.topics...); a.mirror.happened(t, topicSeen) && !oneIn(a.rng, 3) {
			_ = a.scanMirror(a.ctx, c, t.partition(t.anyPartition(a.rng)), model.MirrorScan{Reader: a.name}) // it may fail during faults
		} else {
			_, _ = a.mirrorStatus(a.ctx, c) // likewise
		}
	}
}

// scanMirror reads a whole partition and records the scan, with the time that it took unless it has a span. A partition that does not
// exist is empty.
func (w *world) scanMirror(ctx context.Context, c *client.Client, p model.Partition, scan model.MirrorScan) error {
	began, req := w.now(), client.PollRequest{Stream: w.topic(p.Topic).stream, Topic: p.Topic, Partition: p.ID, Count: 1000}
	scan.Records, req.Strategy = model.Log{}, wire.FromOffset(0)
	err := w.call(ctx, scan.Reader, "scan "+p.String(), connected(c, func(ctx context.Context, c *client.Client) error {
		for before := -1; len(scan.Records) > before; {
			polled, err := c.Poll(ctx, req)
			if err != nil {
				return err
			}
			before = len(scan.Records)
			for m := range polled.Messages() {
				r := model.Content{Key: string(m.Key())}
				if !m.IsTombstone() {
					r.Value = string(m.Payload)
				}
				scan.Records[int64(m.Offset)], req.Strategy = r, wire.FromOffset(m.Offset+1)
			}
			polled.Release()
		}
		return nil
	}))
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	if scan.Span == (model.Span{}) {
		scan.Span = w.since(began)
	}
	w.mirror.update(p, func(state *mirrorPartition) { state.Scans = append(state.Scans, scan) })
	return nil
}

// produceToMirror runs an idempotent franz-go producer, whose writes are refused or forwarded until the promotion.
func (a *actor) produceToMirror(records *writer, topics ...*topic) {
	const maxPending = 4 // in a partition
	c := a.newKafkaClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(time.Second))
	defer c.Close()
	pending := map[model.Partition]*atomic.Int32{}
	for sleep(a.ctx, upTo(a.rng, 1500*time.Millisecond)) {
		for _, p := range partitionsOf(topics) {
			if pending[p] == nil {
				pending[p] = new(atomic.Int32)
			}
			if t := a.world.topic(p.Topic); pending[p].Load() < maxPending && a.mirror.happened(t, topicSeen) && !oneIn(a.rng, 3) {
				a.writeToMirror(c, p, records.next(t, p.ID), pending[p])
			}
		}
	}
}

func (a *actor) writeToMirror(c *kgo.Client, p model.Partition, content model.Content, pending *atomic.Int32) {
	t, write := a.world.topic(p.Topic), &model.MirrorWrite{Content: content, Producer: a.name}
	a.mirror.update(p, func(state *mirrorPartition) { state.Writes = append(state.Writes, write) })
	r := &kgo.Record{Topic: t.kafkaName(), Partition: int32(p.ID), Key: []byte(content.Key), Value: append([]byte(nil), content.Value...)}
	pending.Add(1)
	c.Produce(context.Background(), r, func(r *kgo.Record, err error) {
		if pending.Add(-1); err != nil {
			if a.debug(a.name, "produce %v to %v: %v", content, p, err); !errors.Is(err, kerr.UnknownTopicID) {
				c.ForceMetadataRefresh() // the partition may be new
			}
			return
		}
		a.mirror.update(p, func(*mirrorPartition) { write.Acknowledged, write.Offset = a.now(), r.Offset })
		if a.wasServed(p, acknowledgement); !a.mirror.happened(t, promotionTried, failoverTried) {
			a.rec.saw(writeForwarded)
		}
	})
}

// pauseAtSource waits for a random time of about mean. It returns false when the steps are over, which ends all use of the source.
func (a *actor) pauseAtSource(mean time.Duration) bool {
	return a.sleepUntil(a.troubleOver, upTo(a.rng, 2*mean))
}

func (a *actor) mayWriteAtSource(t *topic) bool { return !a.mirror.source.DeniesWrites(t.kafkaName()) }

// moveProducer writes directly to the source, and is restarted with the cluster's address at some time.
func moveProducer(a *actor) {
	records := a.mirror.newWriter(a.rng)
	for restart := a.now() + upTo(a.rng, 2*troubleTime); a.pauseAtSource(300*time.Millisecond) && a.now() < restart; {
		if a.mayWriteAtSource(a.topic) {
			records.fill(a.topic, a.topic.anyPartition(a.rng), 1)
		}
	}
	a.produceToMirror(records, a.topic)
}

// transactAtSource keeps transactions open for a while, which holds back all later records of their partitions.
func transactAtSource(a *actor) {
	for records := a.mirror.newWriter(a.rng); a.pauseAtSource(500*time.Millisecond) && a.mayWriteAtSource(a.topic); a.succeeded() {
		id := a.topic.anyPartition(a.rng)
		txn := a.mirror.atSource(a.topic.partition(id)).Begin(records.batch(a.topic, id)...)
		a.pauseAtSource(1500 * time.Millisecond)
		pick(a.rng, txn.Commit, txn.Abort)()
	}
}

func cleanSource(a *actor) {
	for ; a.pauseAtSource(time.Second); a.succeeded() {
		for _, t := range a.mirror.topics {
			a.mirror.compact(t)
		}
	}
}

// compact runs a pass of the source's cleaner if the topic is compacted.
func (m *mirror) compact(t *topic) {
	if t.Cleanup != model.Compacted {
		return
	}
	m.note(t, sourceCompacted)
	m.update(t.partition(model.AllPartitions), func(p *mirrorPartition) {
		p.source.Compact(tombstoneLife)
		_, p.cleaned, _ = p.source.Bounds()
	})
}
