package simulation

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// probeSporadically runs clients that each send now and then to one partition, and do nothing else. Their first send of an outage begins
// at any moment of the failover, and no other request has told them of it.
func probeSporadically(a *actor) {
	defer a.helpers.Wait()
	for i := range uint32(4) {
		p := a.topic.partition(i % a.topic.partitions.Load())
		a.fork(fmt.Sprint(i), func(a *actor) {
			c := a.connect()
			defer a.closeClient(c)
			for a.pause(2 * time.Second) {
				_ = a.send(c, p, true) // the history has the outcome
			}
		})
	}
}

// probeUnrouted sends to all partitions of a topic through one node, for as long as no fault affects that node. It starts a new client
// for a recreated topic, because the old one does not repeat an interrupted send until it has learned of that.
func probeUnrouted(a *actor) {
	for round := 0; a.pause(300 * time.Millisecond); round++ {
		if nodes := a.reachable(); len(nodes) > 0 {
			a.probeThrough(pick(a.rng, nodes...), round)
		}
	}
}

func (a *actor) probeThrough(n *node, round int) {
	c, creations := a.newClientWith([]*node{n}, client.WithRouting(false)), a.topic.creations.Load()
	defer a.closeClient(c)
	if a.try("connect", c.Connect) != nil {
		return
	}
	defer a.helpers.Wait()
	usable := func() bool {
		return n.reachable() && !n.leaving.Load() && a.isConnectedOnlyTo(n) && a.topic.creations.Load() == creations
	}
	for id := range a.topic.partitions.Load() {
		p := a.topic.partition(id)
		a.fork(fmt.Sprint(p, " #", round), func(a *actor) { // keys derive from the name
			for a.pause(time.Second) && usable() {
				_ = a.send(c, p, a.view.Load().conditions[n.name] == wire.NodeReady) // the history has the outcome
			}
		})
	}
}

// isConnectedOnlyTo is false if the workload's client has gone on to another node, which a fault may affect.
func (a *actor) isConnectedOnlyTo(n *node) bool {
	for _, conn := range a.net.Conns(a.machine.host) {
		if conn.RemoteAddr().String() != address(n.host, clientPort) {
			return false
		}
	}
	return true
}

// probeWithKafka produces to and consumes all partitions of a topic. The stall bound does not cover a client's own timeouts and pauses, so
// these are short, and it applies once the client has had the time to give up on a node.
func probeWithKafka(a *actor) {
	c := a.newKafkaClient(append(impatientKafkaOptions(a.ctx), kgo.ConsumeTopics(a.topic.kafkaName()))...)
	defer c.Close()
	defer a.helpers.Wait()
	// franz-go does not follow a topic by itself whose offsets have restarted.
	timed := func() bool { return a.steady.Load() && a.history.KeepsOffsets(a.topic.name) }
	a.fork("reader", func(a *actor) {
		for a.ctx.Err() == nil {
			a.fetchWithKafka(a.ctx, c)
		}
	})
	var once sync.Once
	for a.pause(700 * time.Millisecond) {
		if timed() {
			once.Do(func() { a.history.TimeReader(a.name+" reader", a.topic.name) })
		}
		if c.BufferedProduceRecords() < 100 {
			a.produceRecord(c, a.newKafkaSend(timed()), func(error) {})
		}
	}
}

func impatientKafkaOptions(ctx context.Context) []kgo.Opt {
	const pause = 250 * time.Millisecond
	return []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithContext(ctx),
		kgo.MetadataMinAge(pause), kgo.MetadataMaxAge(2 * time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return pause }),
		kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.FetchMaxWait(time.Second),
	}
}
