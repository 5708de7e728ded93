package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// burstStream holds the topics of a CreationBurst.
	burstStream     = "burst"
	burstTopics     = 6
	burstPartitions = 8
	// The manual allows one replica per 32 KiB.
	burstReplicaLimit = 32
	burstMemory       = burstReplicaLimit * 32 << 10

	creationRefused = "memory: a topic was refused"
)

// addCreationBurst has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addCreationBurst(p *Plan) { p.CreationBurst = oneIn(rand.New(rand.NewPCG(p.Seed, 0x6d656d)), 12) }

// overfillSmallNode restarts a node with little memory, and creates topics from several clients at once.
func (w *world) overfillSmallNode() {
	small := pick(w.newRand(0x6d656d), w.members()...)
	small.memory.Store(burstMemory)
	small.stop()()
	if !w.insist("await "+small.name, small.checkReady) {
		return
	}
	sleep(w.ctx, time.Second) // its peers ask for its limit at least that often
	before := w.countReplicas(small)
	var clients sync.WaitGroup
	for i := range burstTopics {
		clients.Go(func() { w.createUnlessFull(fmt.Sprint("t", i)) })
	}
	clients.Wait()
	after := w.countReplicas(small)
	if after > max(before, burstReplicaLimit) {
		w.fail(model.ReplicasFit, "%s has memory for %d replicas, but went from %d to %d", small.name, burstReplicaLimit, before, after)
	}
}

func (n *node) checkReady(ctx context.Context, c *client.Client) error {
	status, err := c.ClusterStatus(ctx, true)
	if err != nil {
		return err
	}
	for i, listed := range status.Nodes {
		if listed.Name == n.name && status.Conditions[i] == wire.NodeReady {
			return nil
		}
	}
	return errors.New("it is not ready")
}

func (w *world) createUnlessFull(topic string) {
	w.insist("create "+topic, func(ctx context.Context, c *client.Client) error {
		_, err := c.EnsureTopic(ctx, burstStream, topic, client.TopicConfig{Partitions: burstPartitions})
		if errors.Is(err, wire.ErrTooManyPartitions) {
			w.rec.saw(creationRefused)
			return nil
		}
		return err
	})
}

func (w *world) countReplicas(n *node) (count uint32) {
	w.insist("count the replicas", func(ctx context.Context, c *client.Client) error {
		placement, err := c.Placement(ctx)
		if err != nil {
			return err
		}
		for _, listed := range placement.Nodes {
			if listed.Name == n.name {
				count = listed.Replicas
			}
		}
		return nil
	})
	return count
}
