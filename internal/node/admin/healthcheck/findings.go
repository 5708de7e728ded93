package healthcheck

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/admin/nodewatch"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var findingsCall = route.NodeCall[findingsRequest, []finding]{Code: cluster.CodeFindings, Effect: command.Read}

type findingsRequest struct {
	// For requests the warnings for a user.
	For *handler.Asker `json:",omitempty"`
}

// finding is a problem that makes the cluster unhealthy. It is sent between nodes as JSON.
type finding struct {
	diagnosis.Remedy

	// Group is the affected partition or coordinator. It is zero for the metadata, and for the node as a whole.
	Group group.ID
	// Problem names the cause and the remedy. It must not name a topic, which the caller may not be allowed to see.
	Problem string
	// Warnings is set in an extra first element, which is not a problem, if they were requested.
	Warnings *nodewatch.Warnings `json:",omitempty"`
}

// findingOf returns a finding whose problem is described with commands.
func findingOf(id group.ID, problem diagnosis.Step) finding {
	return finding{Group: id, Problem: problem.Text, Remedy: diagnosis.Remedy{Commands: problem.Commands}}
}

// ownFindings runs this node's health checks, each of which must return when ctx ends. A check of the whole cluster reports only on
// the metadata leader.
func (s *Service) ownFindings(ctx context.Context, q findingsRequest) (all []finding, _ error) {
	if q.For != nil {
		v := q.For.Viewer(s.cfg.Metadata.Catalog())
		all = append(all, finding{Warnings: s.cfg.NodeWatch.Warnings(ctx, v)})
	}
	for _, check := range []func(context.Context) []finding{
		s.certificateFindings,
		s.linkFindings,
		s.recoveryFindings,
		s.divergenceFindings,
		s.segmentFindings,
		s.lostAbortFindings,
		s.coordinatorFindings,
		s.faultFindings,
		s.stalledDiskFindings,
		s.storageFindings,
		s.unreadableLogFindings,
		s.tierFindings,
		s.compactionFindings,
	} {
		found := check(ctx)
		all = append(all, found[:min(len(found), wire.MaxListedPartitions)]...)
	}
	return all, nil
}

// collectFindings asks the live nodes for their findings and warnings.
func (s *Service) collectFindings(ctx context.Context, by inspector) (all []diagnosis.Problem, warnings nodewatch.Warnings) {
	nodes := cluster.Positions(s.cfg.Peers)
	request := findingsRequest{&by.Asker}
	ctx, cancel := context.WithTimeout(ctx, handler.ConditionWait)
	defer cancel()
	byNode := task.Map(nodes, func(node uint64) []finding {
		if node != s.cfg.Peers.Self() && !s.cfg.Peers.Node(node).Responds() {
			return nil
		}
		found, err := findingsCall.Call(ctx, s.cfg.Router, node, request)
		if err != nil {
			return []finding{{Problem: s.explainSilence(node)}}
		}
		return found
	})
	names := sync.OnceValue(func() map[group.ID]*wire.NamedPartition { return partitionNames(by) })
	for i, found := range byNode {
		if len(found) > 0 && found[0].Warnings != nil {
			warnings.Add(found[0].Warnings)
			found = found[1:]
		}
		for _, f := range found[:min(len(found), wire.MaxListedPartitions-len(all))] {
			named := wire.HealthFinding{Node: s.cfg.Peers.Name(nodes[i]), Partition: names()[f.Group], Problem: f.Problem}
			all = append(all, diagnosis.Problem{HealthFinding: named, Remedy: f.Remedy})
		}
	}
	return all, warnings
}

// With several such nodes, a partition's only current replicas may be among them.
const stalledDiskProblem = "the disk hangs, or is far slower than those of the other nodes: " +
	"check it and any storage that the nodes share, or replace the node if it is the only one with this problem"

// explainSilence uses the condition in a node's heartbeats, because a hung disk can keep it from answering.
func (s *Service) explainSilence(node uint64) string {
	if s.cfg.Peers.Node(node).Stalled() {
		return stalledDiskProblem
	}
	return "the node did not answer the health check: see its log"
}

// partitionNames names all partitions and coordinators, without the topics that the caller may not see.
func partitionNames(by inspector) map[group.ID]*wire.NamedPartition {
	names := map[group.ID]*wire.NamedPartition{}
	for t, mp := range by.cat.Partitions() {
		names[mp.Group()] = &wire.NamedPartition{Partition: mp.ID}
		if by.mayName(t) {
			names[mp.Group()].Topic = t.Kafka.Name
		}
	}
	for _, mp := range by.cat.Coordinators() {
		names[mp.Group()] = &wire.NamedPartition{Topic: wire.CoordinatorTopic, Partition: mp.ID}
	}
	return names
}

// faultFindings explains this node's condition.
func (s *Service) faultFindings(context.Context) (found []finding) {
	diskFull := "the disk is full: free space as docs/operations/troubleshoot.md#full-disk describes"
	if s.cfg.OutOfInodes != nil && s.cfg.OutOfInodes() {
		diskFull = "the disk is full: its file system is out of inodes; delete topics or enlarge it, as " +
			"docs/operations/troubleshoot.md#full-disk describes"
	}
	for _, f := range []struct {
		faults  health.Condition
		problem string
	}{
		{health.DiskHung | health.DiskSlow, stalledDiskProblem},
		{health.DiskFull, diskFull},
		{health.NoKafkaListener, "a Kafka listener of the other nodes is missing, so its clients cannot reach partitions whose only replica " +
			"is here: check the kafka settings and the log, and restart the node"},
	} {
		if s.cfg.Peers.Node(s.cfg.Peers.Self()).Faults().Has(f.faults) {
			found = append(found, finding{Problem: f.problem})
		}
	}
	return found
}

// stalledDiskFindings reports a hung disk that is no fault by comparison, because too few other nodes have a faster one. Its
// replicas may be the only current ones, so the remedy is not a replacement.
func (s *Service) stalledDiskFindings(context.Context) []finding {
	if !s.cfg.Broker.DiskStalled() || s.cfg.Peers.Node(s.cfg.Peers.Self()).Faults().Stalled() {
		return nil
	}
	return []finding{{Problem: "the disk hangs, and a flush has not returned: check the disk and any storage that the nodes share; " +
		"the node resumes by itself"}}
}

// linkFindings reports the nodes that run, but with which this one cannot complete a handshake.
func (s *Service) linkFindings(context.Context) (found []finding) {
	if s.cfg.LinkRejection == nil {
		return nil
	}
	const problem = "%s is running, but its link is rejected (%v): compare their releases, certificates, cluster.auth and cluster.tls, " +
		"then correct and restart the node that differs"
	for _, node := range s.cfg.Peers.Others() {
		err := s.cfg.LinkRejection(node)
		if err != nil {
			found = append(found, finding{Problem: fmt.Sprintf(problem, s.cfg.Peers.Name(node), err)})
		}
	}
	return found
}

// storageFindings reports the replicas of this node that wait for the end of a storage error.
func (s *Service) storageFindings(context.Context) []finding {
	count, first := s.cfg.Store.RecentStorageFaults()
	if first == nil {
		return nil
	}
	const problem = "a storage error has stopped %d of its replicas: fix the disk or the limit on open files, " +
		"and they resume by themselves (%v)"
	return []finding{{Problem: fmt.Sprintf(problem, count, first)}}
}

// unreadableLogFindings names the remedy that loses nothing, since an offline partition's own finding recommends a recovery.
func (s *Service) unreadableLogFindings(context.Context) (found []finding) {
	const problem = "its log is unreadable (%v): before you recover it, stop the node, and mount the volume again or reboot"
	failed := s.cfg.Store.UnreadableLogs()
	for _, id := range slices.Sorted(maps.Keys(failed)) {
		found = append(found, finding{Group: id, Problem: fmt.Sprintf(problem, failed[id])})
	}
	return found
}

// coordinatorFindings reports the coordinators that have stopped on this node, and that no other replica can restore.
func (s *Service) coordinatorFindings(ctx context.Context) (found []finding) {
	for _, mp := range s.cfg.Metadata.Catalog().Coordinators() {
		problem := s.cfg.Broker.CoordinatorProblem(mp)
		if problem.Text != "" && !s.mayHaveCoordinatorLog(ctx, mp) {
			found = append(found, findingOf(mp.Group(), problem))
		}
	}
	return found
}

// mayHaveCoordinatorLog reports whether a voter has a log of the coordinator, or does not answer and has not been declared dead.
func (s *Service) mayHaveCoordinatorLog(ctx context.Context, mp metadata.Partition) bool {
	logs, table := s.cfg.Placement.FindLogs(ctx, mp), s.cfg.Metadata.Catalog().NodeTable()
	return slices.ContainsFunc(mp.Members, func(id uint8) bool {
		has, answered := logs[id]
		n := table.Node(id)
		return has || !answered && (n == nil || !n.Dead)
	})
}

func (s *Service) certificateFindings(context.Context) (found []finding) {
	for _, c := range s.cfg.NodeWatch.Certificates() {
		if c.Problem != "" {
			found = append(found, finding{Problem: c.Problem})
		}
	}
	return found
}

// tierFindings reports this node's lack of access to the object store, and on the metadata leader the lost objects.
func (s *Service) tierFindings(context.Context) (found []finding) {
	if problem := s.cfg.Keeper.AccessProblem(); problem != "" {
		found = append(found, finding{Problem: problem})
	}
	lost := s.cfg.Keeper.LostObjects()
	for _, id := range slices.Sorted(maps.Keys(lost)) {
		found = append(found, findingOf(id, diagnosis.LostObjects(lost[id])))
	}
	return found
}

// segmentFindings lists this node's damaged segments.
func (s *Service) segmentFindings(context.Context) (found []finding) {
	for _, d := range s.cfg.Scrub.ScrubStatus().Damage {
		f, what := finding{Group: d.Group}, "segment "+filepath.Base(d.File)+" is corrupt"
		if d.Group == group.Metadata {
			f.Group, what = 0, "metadata "+what
		}
		if d.NextOffset > d.Offset {
			what += fmt.Sprintf(" at offsets %d to %d", d.Offset, d.NextOffset-1)
		}
		if f.Problem = what + ", and its repair is being retried: see the node's log"; d.NoCopy {
			f.Problem = what + ", and has no intact copy: see docs/operations/troubleshoot.md#corrupt-data"
			f.Recover = s.needsRecovery(d.Group)
		}
		found = append(found, f)
	}
	return found
}

// needsRecovery reports whether only a recovery ends the corruption in this node's replica of a partition.
func (s *Service) needsRecovery(id group.ID) bool {
	for _, mp := range s.cfg.Metadata.Catalog().Partitions() {
		if mp.Group() == id {
			return len(mp.Members) == 1 || s.cfg.Scrub.LeadsWithoutCommit(mp)
		}
	}
	return false
}
