package controller

import (
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Reassignment is what a Kafka client asks for one topic.
type Reassignment struct {
	Topic *metadata.Topic
	// Replicas has the nodes of partitions that exist, the preferred primary first. An empty list cancels a move.
	Replicas map[uint32][]uint8
	// KeepFactor refuses lists that would change the replication factor.
	KeepFactor bool
}

// ReassignPlan is the result of [Reassign]. A partition that already has its replicas is in neither collection.
type ReassignPlan struct {
	Targets []metadata.Target
	Refused map[uint32]error // by partition; each is a *wire.Refusal

	changesFactor bool
}

// Command returns the command of a plan that has targets.
func (p *ReassignPlan) Command() Command {
	cmd := setTargets(p.Targets...)
	if p.changesFactor {
		cmd.Operation = metadata.OpReassignTopic
	}
	return cmd
}

// Reassign plans a reassignment. Like [StartMove], it keeps balancing away from the partitions. The replication factor belongs to the
// topic, so a list can have another length only if that leaves all partitions with as many replicas.
func Reassign(cat *metadata.Catalog, view View, r Reassignment) ReassignPlan {
	plan := ReassignPlan{Refused: map[uint32]error{}}
	for _, id := range slices.Sorted(maps.Keys(r.Replicas)) {
		if target, err := reassignedTarget(cat, &view, r.Topic.Ref(r.Topic.Partitions[id]), r.Replicas[id]); err != nil {
			plan.Refused[id] = err
		} else if target.Voters != nil {
			plan.Targets = append(plan.Targets, target)
		}
	}
	factor := cat.ReplicationFactor(r.Topic)
	differs := func(t metadata.Target) bool { return len(t.Voters) != factor }
	if !slices.ContainsFunc(plan.Targets, differs) {
		return plan
	}
	obstacle := r.factorObstacle(cat, plan.Targets)
	if plan.changesFactor = obstacle == ""; plan.changesFactor {
		return plan
	}
	refusal := command.Refusef(wire.ErrInvalidReplicationFactor, `topic %s has replication factor %d, and %s; `+
		`"whippet topic alter-config TOPIC --replication-factor N" changes it`, topicName(cat, r.Topic), factor, obstacle)
	for _, t := range plan.Targets {
		if differs(t) {
			plan.Refused[t.Group.Partition] = refusal
		}
	}
	plan.Targets = slices.DeleteFunc(plan.Targets, differs)
	return plan
}

// factorObstacle returns why some targets cannot change the replication factor, or "".
func (r *Reassignment) factorObstacle(cat *metadata.Catalog, targets []metadata.Target) string {
	sizes := make([]int, len(r.Topic.Partitions))
	for i, p := range r.Topic.Partitions {
		sizes[i] = len(p.Target())
	}
	// A client that moves or reorders the replicas of an under-replicated partition, or cancels its repair, does not ask for fewer.
	intended := false
	for _, t := range targets {
		p := r.Topic.Partitions[t.Group.Partition]
		if len(r.Replicas[p.ID]) == 0 {
			intended = intended || p.MovedManually() && len(t.Voters) != sizes[p.ID]
		} else if r.KeepFactor {
			return "the request does not allow another"
		} else {
			intended = intended || len(t.Voters) != sizes[p.ID]
		}
		sizes[p.ID] = len(t.Voters)
	}
	switch {
	case !intended:
		return "the partition has yet to reach it"
	case slices.Min(sizes) != slices.Max(sizes):
		return "a request for another must leave all its partitions with the same number of replicas"
	}
	return ""
}

// reassignedTarget returns the zero target for a repeated request.
func reassignedTarget(cat *metadata.Catalog, view *View, ref metadata.GroupRef, replicas []uint8) (none metadata.Target, _ error) {
	p, err := findGroup(cat, ref)
	if err != nil {
		return none, err
	}
	target := metadata.Target{Group: ref, Epoch: p.Epoch(), Voters: slices.Compact(slices.Sorted(slices.Values(replicas))), Manual: true}
	switch {
	case len(replicas) == 0:
		target, err = cancellation(cat, ref, p)
		replicas = p.Replicas()
	case len(target.Voters) != len(replicas):
		err = command.Refusef(wire.ErrInvalidCommand, "a node is listed twice")
	case slices.Equal(target.Voters, p.Target()) && replicas[0] == p.TargetPreferred() &&
		(p.Moving() || slices.Equal(replicas, p.Replicas())):
		return none, nil
	default:
		target.Preferred, err = replicas[0], checkDestinations(cat, view, groupName(cat, ref), p, target.Voters)
	}
	target.Order = replicas
	return target, err
}

// checkDestinations refuses a move that could not finish.
func checkDestinations(cat *metadata.Catalog, view *View, name string, p metadata.Partition, voters []uint8) error {
	switch {
	case p.Moving():
		return command.Refusef(wire.ErrInvalidCommand, "%s is already being moved", name)
	case !view.hasQuorum(p.Members):
		return command.Refusef(wire.ErrInvalidCommand, "%s has no quorum", name)
	}
	for _, id := range voters {
		if n := cat.NodeTable().Node(id); !p.Holds(id) && (n == nil || n.State != metadata.NodeActive || !view.alive(id)) {
			return command.Refusef(wire.ErrInvalidCommand, "node %d does not exist, is not active or is unreachable", id)
		}
	}
	if !view.hasQuorum(voters) {
		return command.Refusef(wire.ErrInvalidCommand, "%s would have no quorum: list a majority of nodes that are up", name)
	}
	return nil
}
