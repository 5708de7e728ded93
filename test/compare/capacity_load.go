package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// capacityLoad drives all partitions of a topic at once.
type capacityLoad []*partitionLoad

// partitionLoad is the idempotent producer of a partition and its consumers, each with a connection to the leader. All batches have
// the same records.
type partitionLoad struct {
	capacityRow

	topic     [16]byte
	partition int32
	producer  *rawConn
	consumers []*rawConn
	request   []byte       // Produce
	batch     []byte       // within request
	end       atomic.Int64 // the final end offset, set before the last batch is sent
}

// connectLoad opens connections that last until ctx ends.
func connectLoad(ctx context.Context, c *cluster, topic string, row capacityRow) (load capacityLoad, err error) {
	topics, err := c.admin.ListTopics(ctx, topic)
	if err := errors.Join(err, topics.Error()); err != nil {
		return nil, err
	}
	for _, detail := range topics[topic].Partitions.Sorted() {
		if detail.Leader < 0 {
			return nil, fmt.Errorf("partition %d has no leader", detail.Partition)
		}
		conns := make([]*rawConn, 1+max(1, row.groups))
		for i := range conns {
			if conns[i], err = dialRaw(ctx, c.addresses[detail.Leader], c.tls); err != nil {
				return nil, err
			}
		}
		var id *kmsg.InitProducerIDResponse
		if err := retry(ctx, func() (err error) {
			if id, err = kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.control); err != nil {
				return err
			}
			return kerr.ErrorForCode(id.ErrorCode)
		}); err != nil {
			return nil, err
		}
		p := &partitionLoad{capacityRow: row, topic: topics[topic].ID, partition: detail.Partition, producer: conns[0], consumers: conns[1:]}
		p.request, p.batch = encodeProduce(p.topic, p.partition, encodeBatch(id.ProducerID, row.records, row.size))
		p.end.Store(math.MaxInt64)
		load = append(load, p)
	}
	return load, nil
}

// each runs n tasks per partition, and adds up their records as bytes of values.
func (l capacityLoad) each(n int, task func(p *partitionLoad, i int) (records int64, err error)) (int64, error) {
	var tasks sync.WaitGroup
	var size atomic.Int64
	var failure firstError
	for _, p := range l {
		for i := range n {
			tasks.Go(func() {
				records, err := task(p, i)
				size.Add(records * int64(p.size))
				failure.set(err)
			})
		}
	}
	tasks.Wait()
	return size.Load(), failure.get()
}

// produce sends for a time, but at most so many batches per partition. It ends when the groups at the tail have everything.
func (l capacityLoad) produce(duration time.Duration, batches int64) (int64, error) {
	end := time.Now().Add(duration)
	return l.each(1+l[0].groups, func(p *partitionLoad, i int) (int64, error) {
		if i > 0 {
			return 0, p.read(p.consumers[i-1], nil)
		}
		return p.produce(end, batches)
	})
}

// consume reads the whole topic again and again for a time.
func (l capacityLoad) consume(duration time.Duration) (int64, error) {
	end := time.Now().Add(duration)
	return l.each(1, func(p *partitionLoad, _ int) (records int64, err error) {
		for ; err == nil && time.Now().Before(end); records += p.end.Load() {
			err = p.read(p.consumers[0], nil)
		}
		return records, err
	})
}

// verify compares every batch with the one that was sent.
func (l capacityLoad) verify() error {
	_, err := l.each(1, func(p *partitionLoad, _ int) (int64, error) { return 0, p.read(p.consumers[0], p.checkBatch) })
	return err
}

func (p *partitionLoad) checkBatch(offset int64, batch []byte) error {
	if setSequence(p.batch, offset); !bytes.Equal(batch[crcAt:], p.batch[crcAt:]) {
		return fmt.Errorf("the batch at offset %d of partition %d is not the one that was sent", offset, p.partition)
	}
	return nil
}

func (p *partitionLoad) produce(until time.Time, batches int64) (acknowledged int64, err error) {
	step, response := int64(p.records), &kmsg.ProduceResponse{Version: produceVersion}
	for sent := int64(0); acknowledged < p.end.Load(); acknowledged += step {
		for ; sent < p.end.Load() && sent-acknowledged < int64(p.inFlight)*step; sent += step {
			if sent+step == batches*step || time.Now().After(until) {
				p.end.Store(sent + step)
			}
			setSequence(p.batch, sent)
			if _, err := p.producer.Write(p.request); err != nil {
				return 0, err
			}
		}
		if err := p.producer.receive(response); err != nil {
			return 0, err
		}
		if got := &response.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.BaseOffset != acknowledged {
			return 0, fmt.Errorf("produce at offset %d: got offset %d and error code %d", acknowledged, got.BaseOffset, got.ErrorCode)
		}
	}
	return acknowledged, nil
}

// read fetches the partition from its start to its final end. check may be nil.
func (p *partitionLoad) read(c *rawConn, check func(offset int64, batch []byte) error) (err error) {
	response := &kmsg.FetchResponse{Version: fetchVersion}
	for offset := int64(0); offset < p.end.Load() && err == nil; {
		if _, err := c.Write(encodeFetch(p.topic, p.partition, offset)); err != nil {
			return err
		}
		if err := errors.Join(c.receive(response), kerr.ErrorForCode(response.ErrorCode)); err != nil {
			return err
		}
		got := &response.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
			return fmt.Errorf("fetch at offset %d: %w", offset, err)
		}
		offset, err = walkBatches(got.RecordBatches, offset, check)
	}
	return err
}
