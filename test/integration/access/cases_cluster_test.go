package access

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

var clusterCommands = featureCases{access: clusterAccess, visit: (*tour).visitCluster, losses: clusterLosses}

func clusterAccess(n sampleNames) []accessCase {
	s, t := n.stream, n.topic
	return []accessCase{
		{&wire.GetMe{}, anyUser, ""},
		{&wire.GetClusterMetadata{}, anyUser, ""},
		{&wire.GetTopicActivity{}, anyUser, ""},
		{&wire.GetClusterInfo{}, anyUser, ""},
		{&wire.GetClusterInfo{Health: true}, mayReadServers, "cluster describe"},
		{&wire.GetClusterInfo{Node: "n1"}, mayReadServers, "cluster describe, cluster describe_configs"},
		{&wire.GetClusterInfo{Node: "none"}, mayReadServers, "cluster describe, cluster describe_configs"},
		{&wire.GetStats{}, mayReadServers, "cluster describe"},
		{&wire.GetSnapshot{Compression: wire.SnapshotStored}, mayReadServers, "cluster describe_configs"},
		{&wire.GetClient{ClientID: 1}, mayReadServers, "cluster describe"},
		{&wire.GetClients{}, mayReadServers, "cluster describe"},
		{&wire.GetConnections{}, mayReadServers, "cluster describe"},
		{&wire.ClusterStatus{}, mayReadServers, "cluster describe"},
		{&wire.GetNodeActivity{}, mayReadServers, "cluster describe"},
		{&wire.GetScrub{}, mayReadServers, "cluster describe"},
		{&wire.StartScrub{}, mayManageServers, "cluster alter"},

		{&wire.GetPlacement{}, mayReadServers, "cluster describe"},
		{&wire.GetTopicPlacement{Stream: s, Topic: t}, mayReadTopic, "topic describe"},
		{&wire.TransferLeader{Target: "none"}, mayManageServers, "cluster alter"},
		{&wire.TransferLeader{}, mayManageServers, ""},
		{&wire.MoveReplica{Stream: s, Topic: t}, mayManageServers, "cluster alter"},
		{&wire.RemoveNode{}, mayManageServers, "cluster alter"},
		// These need ManageServers and the permission to manage the topic.
		{&wire.DiscardPartition{Stream: s, Topic: t}, noSingleFlag, "cluster alter, topic delete"},
		{&wire.RecoverPartition{Stream: s, Topic: t}, noSingleFlag, "cluster alter, topic delete"},
	}
}

func (r *tour) visitCluster() {
	s, t := tourStream, tourTopic
	time.Sleep(2 * time.Second) // the statistics expire
	r.ask(&wire.GetMe{}, nil)
	r.ask(&wire.GetClient{ClientID: 1}, nil)
	r.ask(&wire.GetClients{}, nil)
	r.ask(&wire.GetSnapshot{Compression: wire.SnapshotStored}, nil)
	r.ask(&wire.GetStats{}, nil)
	r.ask(&wire.GetConnections{}, nil) // the operator's own differ, and so does the load that they cause
	r.ask(&wire.GetNodeActivity{}, nil)
	r.ask(&wire.GetTopicActivity{}, new(wire.TopicActivities))
	r.ask(&wire.GetClusterMetadata{}, new(wire.Roster))
	r.ask(&wire.ClusterStatus{Flags: 1}, new(wire.ClusterStatusReply), "Used|Size|Commit|Match|Preferred")
	r.ask(&wire.GetClusterInfo{Health: true, Node: "n2"}, new(wire.ClusterInfo), "ID")
	r.ask(&wire.GetPlacement{}, new(wire.Placement))
	r.ask(&wire.GetTopicPlacement{Stream: s, Topic: t}, new(wire.TopicPlacement))
	r.ask(&wire.GetScrub{}, new(wire.ScrubStatus))
	r.ask(&wire.StartScrub{Node: "n2", Rate: 1 << 20}, new(wire.ScrubStatus))
	r.ask(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: s, Topic: t, Target: "n3"}, new(wire.TransferLeaderReply))
	r.askInVain(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: s, Topic: t, Target: "n4"}, new(wire.TransferLeaderReply))
}

// visitLostNode loses the only replicas of two topics.
func (r *tour) visitLostNode() {
	s, doomed := tourStream, fmt.Sprint("n", doomedMachine)
	r.startNode(doomedMachine, fleet.Joining(1))
	r.AwaitReady()
	for _, topic := range []string{"a", "b"} {
		r.configure(topic, 1)
		r.assign(r.groupOf(topic), 0)
		r.arrange()
		r.askTwice(&wire.MoveReplica{Stream: s, Topic: wire.Name(topic), From: "n1", To: doomed}, new(wire.PlacementChange))
	}
	discard := &wire.DiscardPartition{Stream: s, Topic: wire.Name("a")}
	recovery := &wire.RecoverPartition{Stream: s, Topic: wire.Name("b"), Force: true}
	r.askInVain(discard, new(wire.PlacementChange))
	r.askInVain(recovery, new(wire.PartitionRecovery))
	r.askInVain(&wire.DiscardPartition{Stream: wire.Name("kafka"), Topic: wire.Name("__consumer_offsets")}, new(wire.PlacementChange))
	r.Kill(doomedMachine)
	time.Sleep(5 * time.Second) // the others time it out
	r.askInVain(&wire.DeleteRecords{Name: "s.a"}, new(wire.DeletedRecords))
	r.askInVain(&wire.RemoveNode{Name: doomed, Dead: true}, new(wire.PlacementChange))
	r.ask(discard, new(wire.PlacementChange))
	r.ask(recovery, new(wire.PartitionRecovery))
	r.ask(&wire.RemoveNode{Name: doomed, Dead: true}, new(wire.PlacementChange))
}

func clusterLosses() []lossCase {
	// place moves the only replica of the topic "single" to a node.
	place := func(to string) lossStep {
		return func(r *lossRig, c *client.Client) error {
			_, err := c.EnsureTopic(r.ctx, "s", "single", client.TopicConfig{ReplicationFactor: 1})
			for ; err == nil; time.Sleep(100 * time.Millisecond) {
				_, t := r.Running[1].Catalog().Topic(wire.Name("s"), wire.Name("single"))
				if p := t.Partitions[0]; p.Moving() {
					continue
				} else if from := fmt.Sprint("n", p.Members[0]+1); from != to {
					err = c.MoveReplica(r.ctx, "s", "single", 0, from, to)
				} else {
					break
				}
			}
			return err
		}
	}
	transfer := func(to string) lossStep {
		return func(r *lossRig, c *client.Client) error {
			q := wire.TransferLeader{Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t"), Target: to}
			return fleet.ErrorOf(c.TransferLeader(r.ctx, q))
		}
	}
	killSecond := func(r *lossRig, _ *client.Client) error {
		r.Kill(2)
		time.Sleep(5 * time.Second) // the others time it out
		return nil
	}
	return []lossCase{
		{code: wire.CodeTransferLeader, effect: command.Idempotent, call: cluster.CodeTransfer, nodes: 3, run: transfer("n2")},
		{code: wire.CodeTransferLeader, variant: " to any", call: cluster.CodeTransfer, nodes: 3, unobserved: true, run: transfer("")},
		{code: wire.CodeMoveReplica, nodes: 3, prepare: place("n1"), run: place("n2"), meanwhile: place("n1")},
		{code: wire.CodeDiscardPartition, nodes: 3, unobserved: true, prepare: lossSteps(place("n2"), killSecond),
			run: func(r *lossRig, c *client.Client) error { return c.DiscardPartition(r.ctx, "s", "single", 0) }},
		{code: wire.CodeRecoverPartition, nodes: 3, unobserved: true, prepare: lossSteps(place("n2"), killSecond),
			run: func(r *lossRig, c *client.Client) error {
				return fleet.ErrorOf(c.RecoverPartition(r.ctx, "s", "single", 0, client.RecoverOptions{Force: true}))
			}},
		{code: wire.CodeRemoveNode, effect: command.Idempotent, nodes: 4, run: func(r *lossRig, c *client.Client) error {
			err := c.RemoveNode(r.ctx, wire.RemoveNode{Name: "n4"})
			if errors.Is(err, client.ErrOutcomeUnknown) && errors.Is(err, client.ErrRefused) && strings.Contains(err.Error(), "n4") {
				return nil // it was repeated, and the node had already left
			}
			return err
		}},
		{code: wire.CodeStartScrub, call: cluster.CodeScrub, effect: command.Idempotent, run: func(r *lossRig, c *client.Client) error {
			return fleet.ErrorOf(c.StartScrub(r.ctx, client.ScrubOptions{}))
		}},
	}
}
