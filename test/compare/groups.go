package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// groupSize is the number of members after the measured join.
	groupSize = 10
	// memberShare is the number of partitions that each of them then has.
	memberShare     = 9
	groupPartitions = groupSize * memberShare
	// longestHeartbeat is Kafka's default interval. Members start within that time of each other, so that their heartbeats are not in step.
	longestHeartbeat = 5 * time.Second
	// probeInterval is the time between two records in each partition.
	probeInterval = 50 * time.Millisecond
)

func runGroups(ctx context.Context, args []string) error {
	g := new(gatewayRun)
	if err := g.parseCommon(flag.NewFlagSet("groups", flag.ExitOnError), args); err != nil {
		return err
	}
	return g.compareSizes(ctx, func(ctx context.Context, clusters []*cluster, nodes int, _ samples) {
		join, paused, gap := samples{}, samples{}, samples{}
		for _, c := range clusters {
			err := c.withTopic(ctx, groupPartitions, time.Duration(1+g.rounds)*g.timeout, func(ctx context.Context, topic string) error {
				return measureJoins(ctx, c, topic, g.rounds, func(r joinResult) {
					join.add(c, r.took.Seconds())
					paused.add(c, float64(r.paused))
					gap.add(c, r.longestGap.Seconds()*1000)
				})
			})
			g.succeeded(ctx, c.name, err)
		}
		g.addRow(ctx, nodes, "", metric{Name: "A tenth member has all its partitions", Unit: "s", Max: 0.5}, join)
		g.addRow(ctx, nodes, "", metric{Name: "The same, against the absolute target", Unit: "s", Max: 1.5, Absolute: true}, join)
		g.addRow(ctx, nodes, "", metric{Name: "Revoked beyond its share", Unit: "partitions"}, paused)
		g.addRow(ctx, nodes, "", metric{Name: "Longest gap in a kept partition, with a record every 50 ms", Unit: "ms"}, gap)
	})
}

type joinResult struct {
	took       time.Duration
	paused     int           // partitions that were revoked although the new member did not need them
	longestGap time.Duration // between two deliveries of a partition that was not revoked
}

// observedGroup is a group of franz-go consumers with KIP-848's protocol.
type observedGroup struct {
	cluster *cluster
	topic   string
	polling sync.WaitGroup

	mu         sync.Mutex
	shares     map[*kgo.Client]int
	assignedAt time.Time // of the latest assignment
	partitions [groupPartitions]observedPartition
}

type observedPartition struct {
	delivered  time.Time
	longestGap time.Duration
	revoked    int
}

// addMember starts a consumer, which leaves when ctx ends.
func (g *observedGroup) addMember(ctx context.Context) error {
	revoked := func(_ context.Context, c *kgo.Client, topics map[string][]int32) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.shares[c] -= len(topics[g.topic])
		for _, p := range topics[g.topic] {
			g.partitions[p].revoked++
		}
	}
	assigned := func(_ context.Context, c *kgo.Client, topics map[string][]int32) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if n := len(topics[g.topic]); n > 0 {
			g.shares[c], g.assignedAt = g.shares[c]+n, time.Now()
		}
	}
	member, err := g.cluster.client(kgo.ConsumerGroup(g.topic), kgo.ConsumeTopics(g.topic), kgo.ServerSideBalancer(),
		kgo.OnPartitionsAssigned(assigned), kgo.OnPartitionsRevoked(revoked), kgo.OnPartitionsLost(revoked))
	if err != nil {
		return err
	}
	g.polling.Go(func() {
		defer member.Close()
		for ctx.Err() == nil {
			fetches := member.PollFetches(ctx)
			g.mu.Lock()
			for r := range fetches.RecordsAll() {
				p, now := &g.partitions[r.Partition], time.Now()
				p.longestGap, p.delivered = max(p.longestGap, now.Sub(p.delivered)), now
			}
			g.mu.Unlock()
		}
	})
	return nil
}

// awaitBalance waits until a number of members have equal shares, and every partition has been delivered since the last assignment.
func (g *observedGroup) awaitBalance(ctx context.Context, members int) error {
	return retry(ctx, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		balanced := 0
		for _, share := range g.shares {
			if share == groupPartitions/members {
				balanced++
			}
		}
		if balanced != members {
			return fmt.Errorf("%d of %d members have their share", balanced, members)
		}
		for id, p := range g.partitions {
			if p.delivered.Before(g.assignedAt) {
				return fmt.Errorf("partition %d is not delivered", id)
			}
		}
		return nil
	})
}

// measureJoins lets a new member join a group of nine in each round, and leave again.
func measureJoins(ctx context.Context, c *cluster, topic string, rounds int, record func(joinResult)) error {
	producer, err := c.client(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer producer.Close()
	g := &observedGroup{cluster: c, topic: topic, shares: map[*kgo.Client]int{}}
	defer g.polling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g.polling.Go(func() {
		for tick := time.Tick(probeInterval); ctx.Err() == nil; <-tick {
			for p := range int32(groupPartitions) {
				producer.Produce(ctx, &kgo.Record{Partition: p}, nil) // awaitBalance notices failures
			}
		}
	})
	for range groupSize - 1 {
		if err := g.addMember(ctx); err != nil {
			return err
		}
		time.Sleep(rand.N(2 * longestHeartbeat / groupSize))
	}
	for range rounds {
		result, err := g.measureJoin(ctx)
		if err != nil {
			return err
		}
		record(result)
	}
	// franz-go falls back to the classic protocol silently.
	listed, err := (&kmsg.ListGroupsRequest{TypesFilter: []string{"consumer"}}).RequestWith(ctx, producer)
	if err == nil && len(listed.Groups) == 0 {
		err = fmt.Errorf("group %s does not use the consumer protocol", topic)
	}
	return err
}

func (g *observedGroup) measureJoin(ctx context.Context) (result joinResult, _ error) {
	if err := g.awaitBalance(ctx, groupSize-1); err != nil {
		return result, err
	}
	time.Sleep(rand.N(longestHeartbeat)) // the join must not be in step with the heartbeats that have completed the balance
	g.mu.Lock()
	for i, p := range g.partitions {
		g.partitions[i] = observedPartition{delivered: p.delivered}
	}
	g.mu.Unlock()
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	start := time.Now()
	if err := g.addMember(ctx); err != nil {
		return result, err
	}
	if err := g.awaitBalance(ctx, groupSize); err != nil {
		return result, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	result = joinResult{took: g.assignedAt.Sub(start), paused: -memberShare}
	for _, p := range g.partitions {
		if result.paused += p.revoked; p.revoked == 0 {
			result.longestGap = max(result.longestGap, p.longestGap)
		}
	}
	return result, nil
}
