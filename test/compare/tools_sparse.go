package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The sparse row has one Java consumer of many partitions, few of which get records.
const (
	sparseRow        = "2000-partitions"
	sparseTopics     = 2
	sparsePartitions = 1000 // of each topic
	sparseBusy       = 10
	sparseRate       = 200 // records per second, each in a request of its own
)

var errNoProgress = errors.New("the consumer stalled for most of the run")

// compareSparse keeps its topics, because creating and deleting them takes Kafka much longer than a run. It must be the last row.
func (g *toolsRun) compareSparse(ctx context.Context, nodes int) {
	server, machine, topics := samples{}, samples{}, map[*cluster][]string{}
	inTurns(ctx, g.rounds+1, g.clusters, func(c *cluster) bool {
		ctx, cancel := context.WithTimeout(ctx, 2*g.timeout+4*g.duration)
		defer cancel()
		var err error
		var result cost
		warm := topics[c] != nil
		for err == nil && len(topics[c]) < sparseTopics {
			var topic string
			topic, err = c.createTopic(ctx, sparsePartitions, nil)
			topics[c] = append(topics[c], topic)
		}
		if err == nil {
			result, err = g.measureSparse(ctx, c, topics[c])
		}
		if !warm && errors.Is(err, errNoProgress) {
			return true
		}
		if err == nil && warm {
			server.add(c, result.server)
			machine.add(c, result.machine)
		}
		return g.succeeded(context.WithoutCancel(ctx), fmt.Sprintf("%s, %d nodes, %s", c.name, nodes, sparseRow), err)
	})
	g.addRow(ctx, nodes, sparseRow, metric{Name: "Produce and consume: server CPU per record", Unit: "µs", Max: 0.5}, server)
	g.addRow(ctx, nodes, sparseRow, metric{Name: "Produce and consume: machine CPU per record", Unit: "µs"}, machine)
}

// measureSparse returns the cost between the consumer's third progress report and its last, which excludes joining and leaving.
func (g *toolsRun) measureSparse(ctx context.Context, c *cluster, topics []string) (cost, error) {
	const countColumn, skipped = 4, 2
	producing, stop := context.WithCancel(ctx)
	var producer sync.WaitGroup
	var failure firstError
	producer.Go(func() { failure.set(produceSparsely(producing, c, topics[0])) })
	var readings []usage
	var counts []int
	t := toolTurn{cluster: c, records: int(sparseRate * (g.duration + 2*time.Second).Seconds())}
	args := t.consumerArgs("--include", strings.Join(topics, "|"), "--from-latest", "--show-detailed-stats", "--reporting-interval", "250")
	err := g.java.run(ctx, args, func(line string) {
		if fields := strings.Split(line, ", "); len(fields) > countColumn {
			count, parseErr := strconv.Atoi(fields[countColumn])
			reading, err := g.readUsage(c)
			failure.set(errors.Join(parseErr, err))
			readings, counts = append(readings, reading), append(counts, count)
		}
	})
	stop()
	producer.Wait()
	last := len(counts) - 1
	if err = errors.Join(err, failure.get()); err != nil {
		return cost{}, err
	}
	if last <= skipped {
		return cost{}, errNoProgress
	}
	return readings[last].since(readings[skipped], counts[last]-counts[skipped]), nil
}

// produceSparsely sends to the busy partitions in rotation until ctx ends.
func produceSparsely(ctx context.Context, c *cluster, topic string) error {
	client, err := c.client(append(retryEvery(100*time.Millisecond), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		return err
	}
	defer client.Close()
	var failure firstError
	value, tick := jsonEvents(1000)[0], time.NewTicker(time.Second/sparseRate)
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return failure.get()
		case <-tick.C:
			client.Produce(context.WithoutCancel(ctx), &kgo.Record{Partition: int32(i % sparseBusy), Value: value},
				func(_ *kgo.Record, err error) { failure.set(err) })
		}
	}
}
