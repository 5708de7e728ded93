package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// probe has a sender for each partition and a consumer for each topic. They share a client, so a stalled partition can hold up others.
func probe(a *actor) {
	c := a.connect()
	defer a.closeClient(c)
	defer a.helpers.Wait()
	for _, t := range a.topics {
		a.fork("reader", func(a *actor) {
			a.topic = t
			a.history.TimeReader(a.name, t.name)
			for consumer := c.Consumer(stream, t.name, "probe", client.CommitManually()); a.ctx.Err() == nil; a.pause(time.Second) {
				a.consume(a.ctx, consumer)
			}
		})
	}
	a.fork("newcomer", probeAsNewcomers)
	for started := map[model.Partition]bool{}; a.ctx.Err() == nil; sleep(a.ctx, time.Second) {
		for _, p := range a.partitions() {
			if !started[p] {
				a.fork(p.String(), func(a *actor) {
					for a.pause(600 * time.Millisecond) {
						a.expectOf(needsSend, p)
						_ = a.send(c, p, true) // the history has the outcome
					}
				})
			}
			started[p] = true
		}
	}
}

// consume records what a consumer delivers, until ctx ends or an error ends the iteration.
func (a *actor) consume(ctx context.Context, consumer *client.Consumer) {
	for m, err := range consumer.Messages(ctx) {
		if err != nil {
			a.debug(a.name, "consume %s: %v", a.topic.name, err)
			continue
		}
		a.received.record(a, a.topic.partition(m.Partition), a.record(a.topic, m))
		a.linger(ctx)
	}
}

func produce(a *actor) {
	a.produceWith(client.WithCompression(pick(a.rng, client.NoCompression, client.LZ4)))
}

func produceUnrouted(a *actor) { a.produceWith(client.WithRouting(false)) }

// produceWith sends bursts of messages through a Producer, which keeps several batches in flight.
func (a *actor) produceWith(option client.Option) {
	c := a.connect(option)
	defer a.closeClient(c)
	producer := c.Producer(stream, a.topic.name,
		client.WithPartitioner(byMessageID{}), client.WithDeliveryTimeout(patience), client.WithBatchMessages(1+a.rng.IntN(5)))
	for a.pause(400 * time.Millisecond) {
		_ = a.try("produce", func(ctx context.Context) error {
			for range 1 + a.rng.IntN(1+a.rng.IntN(10)) {
				s := a.newSend(a.topic.partition(a.topic.anyPartition(a.rng)), false)
				m := a.message(s)
				if m.Key = []byte(s.Key); !s.Tombstone {
					m.Headers = a.delayHeaders(s) // the producer stores the key
				}
				if err := producer.Enqueue(ctx, m, func(conf client.Confirmation, err error) { a.finish(s, conf, err) }); err != nil {
					a.finish(s, client.Confirmation{}, err)
					return err
				}
			}
			return producer.Flush(ctx)
		})
		if a.try("resolve", producer.Resolve) != nil {
			producer.Abandon()
		}
	}
}

// consumeInGroup runs two members that come and go, and watches the group's committed offsets.
func consumeInGroup(a *actor) {
	const group = "group"
	defer a.helpers.Wait()
	for i := range 2 {
		a.fork(fmt.Sprint(i), func(a *actor) {
			for a.pause(300 * time.Millisecond) {
				a.beMember(group)
			}
		})
	}
	c := a.connect()
	defer a.closeClient(c)
	for a.pause(500 * time.Millisecond) {
		_, _ = a.readOffset(c, wire.GroupConsumer(wire.Name(group)), group, a.topic.partition(a.topic.anyPartition(a.rng)))
	}
}

// beMember consumes for a while with a client of its own. Then it leaves the group, or its process is killed.
func (a *actor) beMember(group string) {
	alive, die := context.WithCancel(context.Background())
	defer die()
	c := a.connect(client.WithDialer(simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
		if alive.Err() != nil {
			return nil, net.ErrClosed
		}
		conn, err := a.dial(ctx, to)
		if err == nil {
			context.AfterFunc(alive, func() { _ = conn.Close() })
		}
		return conn, err
	})))
	defer a.closeClient(c)
	consumer := c.Consumer(stream, a.topic.name, group, client.InGroup(), client.CommitEvery(1+a.rng.IntN(30)))
	stay := upTo(a.rng, 20*time.Second)
	ctx, cancel := context.WithTimeout(a.ctx, stay)
	defer cancel()
	if oneIn(a.rng, 3) {
		a.saw("member killed")
		defer time.AfterFunc(stay-time.Millisecond, die).Stop()
	}
	a.within(stay+2*patience+grace, model.ClientsRecover, a.name+": the end of an iteration", func() { a.consume(ctx, consumer) })
	_ = a.try("leave", consumer.Close)
}

// readOffset records and returns a committed offset, or -1.
func (a *actor) readOffset(c *client.Client, consumer wire.Consumer, name string, p model.Partition) (offset int64, err error) {
	began, offset := a.now(), -1
	err = a.try("read the offset of "+name, func(ctx context.Context) error {
		stored, err := c.ConsumerOffset(ctx, consumer, stream, p.Topic, p.ID)
		if err == nil {
			offset = int64(stored.StoredOffset)
		} else if errors.Is(err, client.ErrNotFound) {
			err = nil
		}
		return err
	})
	if err == nil {
		a.history.HoldingOffset(model.Offset{Consumer: name, Partition: p, Span: a.since(began), Offset: offset})
	}
	return offset, err
}

// scanRetries is how many polls in a row may time out before a scan starts over. The reduced cache of tiered storage holds a few blocks,
// so readers that give up can delay all others for over a second.
const scanRetries = 5

// scan reads partitions from offset 0 to the end, each poll through any node and from that node's replica.
func scan(a *actor) {
	anyClient, closeAll := a.connectToEach()
	defer closeAll()
	for a.pause(time.Second) {
		p, began := a.topic.partition(a.topic.anyPartition(a.rng)), a.now()
		var records []model.Record
		var newest uint64 // when the scan began
		for from, retries := uint64(0), 0; ; {
			ctx, cancel := context.WithTimeout(a.ctx, 2*time.Second) // so that a node that refuses does not keep it from the others
			r, err := a.poll(ctx, anyClient(), a.name, p, from, 50+a.rng.Uint32N(500))
			cancel()
			if retries > 0 && errors.Is(err, context.DeadlineExceeded) {
				retries--
				continue
			}
			if err != nil {
				break
			}
			a.history.Read(r)
			records = append(records, r.Records...)
			if from == 0 {
				newest = r.Newest
			}
			after, advanced := next(r)
			if advanced {
				if after > newest { // producers may outrun a reader of the reduced tiered cache
					a.succeeded()
				}
				from = after
				retries = scanRetries
				continue
			}
			if a.succeeded(); a.now()-began < tombstoneLife/3 && !a.realClock { // the compaction check assumes a bounded replica lag
				a.history.Scan(model.Read{Reader: a.name, Partition: p, Span: a.since(began), Records: records})
			}
			break
		}
	}
}

const pipelineConsumer = "pipeline"

// pipelineCommit is a commit of the pipeline's input, which it began when the output had been acknowledged.
type pipelineCommit struct {
	in, out model.Partition
	offset  uint64
	at      model.Time
}

// runPipeline reads one partition from its committed offset, writes to another, and then commits.
func runPipeline(a *actor) {
	c := a.connect()
	defer a.closeClient(c)
	outTopic := a.topics[(a.topic.id+1)%len(a.topics)]
	in, out := a.topic.partition(a.topic.anyPartition(a.rng)), outTopic.partition(outTopic.anyPartition(a.rng))
	consumer := wire.SingleConsumer(wire.Name(pipelineConsumer))
	for a.pause(500 * time.Millisecond) {
		began := a.now()
		committed, err := a.readOffset(c, consumer, pipelineConsumer, in)
		if err != nil {
			continue
		}
		r, err := a.poll(a.ctx, c, a.name, in, uint64(committed+1), 20)
		if err != nil {
			continue
		}
		a.history.Read(r)
		end, more := next(r)
		if !more {
			a.succeeded()
		}
		if !more || a.send(c, out, false) != nil {
			continue
		}
		a.mu.Lock()
		a.commits = append(a.commits, pipelineCommit{in, out, end - 1, a.now()})
		a.mu.Unlock()
		commit := func(ctx context.Context) error {
			return c.StoreConsumerOffset(ctx, consumer, stream, in.Topic, in.ID, end-1)
		}
		if a.try("commit", commit) == nil {
			a.history.HoldingOffset(model.Offset{
				Consumer: pipelineConsumer, Partition: in, Span: a.since(began), Offset: int64(end - 1), Stored: true,
			})
		}
	}
}

const trimmingConsumer = "trimming"

// consumeAndTrim deletes each message once it has committed it, as Kafka Streams does in a repartition topic.
func consumeAndTrim(ctx context.Context, c *client.Client, stream, topic string) error {
	for i := 0; i < 6 && sleep(ctx, 250*time.Millisecond); i++ {
		sent, err := c.Send(ctx, stream, topic, wire.PartitionID(0), client.Message{Payload: []byte("short")})
		if err != nil || !sent.Known {
			return err
		}
		offset := sent.Offset // the topic has earlier messages if its deletion has failed
		if err := c.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name(trimmingConsumer)), stream, topic, 0, offset); err != nil {
			return err
		}
		if _, err := c.DeleteRecords(ctx, stream+"."+topic, 0, offset+1); err != nil {
			return err
		}
	}
	return nil
}

// churnTopics creates, uses and deletes topics of another stream, often while their partitions are still starting.
func churnTopics(a *actor) {
	const scratch = "scratch"
	c := a.connect()
	defer a.closeClient(c)
	for a.pause(2 * time.Second) {
		name := fmt.Sprint("short", a.rng.IntN(2))
		err := a.try("use a short-lived topic", func(ctx context.Context) error {
			_, err := c.EnsureTopic(ctx, scratch, name, client.TopicConfig{Partitions: 1 + a.rng.Uint32N(4)})
			if err != nil {
				return err
			}
			switch a.rng.IntN(4) {
			case 0:
				_, err = c.Send(ctx, scratch, name, wire.Balanced(), client.Message{Payload: []byte("short")})
			case 1:
				_, err = c.Lags(ctx, scratch, name)
			case 2:
				_, err = c.Stream(ctx, scratch)
			case 3:
				err = consumeAndTrim(ctx, c, scratch, name)
			}
			return err
		})
		if a.try("delete it", func(ctx context.Context) error { return c.DeleteStream(ctx, scratch) }) == nil && err == nil {
			a.succeeded()
		}
	}
}
