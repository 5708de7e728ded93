package broker

import (
	"context"
	"sync"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// finding is a problem that makes the cluster unhealthy. It is sent between nodes as JSON.
type finding struct {
	// Group is the affected partition or coordinator. It is zero for the metadata, and for the node as a whole.
	Group group.ID
	// Problem names the cause and the remedy. It must not name a topic, which the caller may not be allowed to see.
	Problem string
}

// ownFindings runs this node's health checks, each of which must return when ctx ends. A check of the whole cluster reports only on
// the metadata leader.
func (b *Broker) ownFindings(ctx context.Context, _ struct{}) (all []finding, _ error) {
	for _, check := range []func(context.Context) []finding{
		b.segmentFindings,
		b.coordinatorFindings,
		b.faultFindings,
		b.tierFindings,
	} {
		found := check(ctx)
		all = append(all, found[:min(len(found), wire.MaxListedPartitions)]...)
	}
	return all, nil
}

// collectFindings asks the live nodes for their findings.
func (b *Broker) collectFindings(ctx context.Context, a caller, nodes cluster.Order) (all []wire.HealthFinding) {
	ctx, cancel := context.WithTimeout(ctx, ConditionWait)
	defer cancel()
	byNode := make([][]finding, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		if node == b.cfg.Peers.Self() || b.cfg.Peers.Alive(node) && a.cat.Supports(metadata.ReplicaHealth) {
			wg.Go(func() {
				var err error
				if byNode[i], err = route.CallNodeJSON[[]finding](ctx, b.cfg.Router, node, cluster.CodeFindings, struct{}{}); err != nil {
					byNode[i] = []finding{{Problem: "the node did not answer the health check: see its log"}}
				}
			})
		}
	}
	wg.Wait()
	names := sync.OnceValue(a.partitionNames)
	for i, found := range byNode {
		for _, f := range found[:min(len(found), wire.MaxListedPartitions-len(all))] {
			all = append(all, wire.HealthFinding{Node: b.cfg.Peers.Name(nodes[i]), Partition: names()[f.Group], Problem: f.Problem})
		}
	}
	return all
}

// partitionNames names all partitions and coordinators, without the topics that the caller may not see.
func (a caller) partitionNames() map[group.ID]*wire.NamedPartition {
	names := map[group.ID]*wire.NamedPartition{}
	for t, mp := range a.cat.Partitions() {
		if names[mp.Group()] = (&wire.NamedPartition{Partition: mp.ID}); a.mayTopic(metadata.ActionRoute, t) {
			names[mp.Group()].Topic = t.Kafka.Name
		}
	}
	for _, mp := range a.cat.Coordinators() {
		names[mp.Group()] = &wire.NamedPartition{Topic: wire.CoordinatorTopic, Partition: mp.ID}
	}
	return names
}
