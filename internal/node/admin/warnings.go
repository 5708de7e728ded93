package admin

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// asker is the user for whom a node selects warnings. It is sent between nodes as JSON.
type asker struct {
	User    uint32
	Address netip.Addr
	Groups  acl.Groups `json:",omitzero"`
}

func askerOf(a *broker.Access) *asker {
	return &asker{a.User(), a.Subject().Address, a.Subject().Groups}
}

// viewer decides what a user may see. Its denials are not audited, like those of any listing.
type viewer struct {
	cat *metadata.Catalog
	who metadata.Subject
}

func (s *Service) viewerOf(a asker) viewer {
	return viewer{s.cfg.Metadata.Catalog(), metadata.Subject{User: a.User, Address: a.Address, Groups: a.Groups}}
}

// mayTopic is false for a nil topic.
func (v viewer) mayTopic(action metadata.Action, t *metadata.Topic) bool {
	return t != nil && v.cat.Authorize(v.who, action, metadata.TopicResource(t)).Allowed()
}

// nodeWarnings is a node's part of the diagnosis. Queues and machines span nodes, so the node that asks judges them.
type nodeWarnings struct {
	Findings []diagnosis.Finding
	Queues   []diagnosis.Queue
	Machines []diagnosis.NodeMachine `json:",omitempty"`
}

func (w *nodeWarnings) add(other *nodeWarnings) {
	w.Findings = append(w.Findings, other.Findings...)
	w.Queues = append(w.Queues, other.Queues...)
	w.Machines = append(w.Machines, other.Machines...)
}

// ownWarnings covers this node, and the partitions and groups that it leads.
func (s *Service) ownWarnings(ctx context.Context, v viewer) *nodeWarnings {
	now, node := time.Now(), s.cfg.Peers.Name(s.cfg.Peers.Self())
	found := slices.Concat(s.groupWarnings(ctx, v), s.diskWarnings(v, node), s.transactionWarnings(v), s.tierWarnings(v),
		s.registryWarnings(v), s.cfg.Crashes.Findings(s.nodeTime(), node), s.lostTransactionWarnings(node))
	if s.cfg.MemoryLimits != nil {
		found = append(found, s.cfg.MemoryLimits().Findings(node)...)
	}
	if !s.cfg.MatchesGroups && (s.cfg.TrustsIssuers || v.cat.DeadLettersEvadeGroupDenies()) {
		found = append(found, diagnosis.OfIgnoredGroups(v.cat, node)...)
	}
	for _, c := range s.Certificates() {
		if c.Warning != "" {
			found = append(found, diagnosis.OfCertificate(node, c.Warning))
		}
	}
	seesQuotas := v.cat.Authorize(v.who, metadata.ActionReadQuotas, metadata.ClusterResource()).Allowed()
	found = append(found, s.cfg.Broker.RefusalFindings(seesQuotas)...)
	found = append(found, s.cfg.Broker.UnreachableFindings()...)
	if seesQuotas {
		for _, t := range s.cfg.Broker.Throttles() {
			found = append(found, diagnosis.OfThrottle(now, t)...)
		}
	}
	for _, m := range s.cfg.Mirrors.Metrics().Topics {
		if t := v.cat.KafkaTopic(m.Topic); v.mayTopic(metadata.ActionRoute, t) {
			found = append(found, diagnosis.OfMirrorLag(now, v.cat, t, time.Duration(m.LagSeconds*float64(time.Second)), m.Failing)...)
			loss := diagnosis.MirrorLoss{Skipped: m.SkippedOffsets, LastSkip: m.LastSkip, Stranded: m.StrandedOffsets}
			found = append(found, loss.Findings(now, m.Mirror, t)...)
		}
	}
	warnings := &nodeWarnings{Findings: diagnosis.Limit(found), Queues: s.ledQueues(v)}
	if s.cfg.Machine != "" {
		warnings.Machines = []diagnosis.NodeMachine{{Node: node, Machine: s.cfg.Machine}}
	}
	return warnings
}

func (s *Service) nodeTime() time.Time { return time.UnixMicro(int64(s.cfg.Clock.Now())) }

// RecentCrashes counts the crashes of this node that the health check considers.
func (s *Service) RecentCrashes() int { return len(s.cfg.Crashes.Recent(s.nodeTime())) }

func (s *Service) transactionWarnings(v viewer) (found []diagnosis.Finding) {
	for part, b := range s.cfg.Store.Blockages() {
		t, _, exists := part.Key.Find(v.cat)
		age := s.cfg.Store.Since(b.Since)
		if exists && b.Since > 0 && age >= diagnosis.BlockedAfter && v.mayTopic(metadata.ActionDescribeTopic, t) {
			found = append(found, diagnosis.OfBlockage(diagnosis.TopicOf(t), part.ID, b.First, time.Now().Add(-age)))
		}
	}
	return found
}

// lostTransactions is the history of this node's lost transactions.
type lostTransactions struct {
	mu      sync.Mutex
	history diagnosis.LostTransactions
}

func (s *Service) sampleLostTransactions() {
	s.lost.mu.Lock()
	defer s.lost.mu.Unlock()
	s.lost.history.Observe(time.Since(s.started), s.cfg.Transactions.LostAborts()+s.cfg.Store.LostMarkers())
}

func (s *Service) lostTransactionWarnings(node string) []diagnosis.Finding {
	s.lost.mu.Lock()
	defer s.lost.mu.Unlock()
	return s.lost.history.Findings(time.Since(s.started), node)
}

func (s *Service) tierWarnings(v viewer) []diagnosis.Finding {
	objects := s.cfg.Keeper.LocalStatus()
	found := diagnosis.OfObjectStore(objects.ForeignClaims > 0, objects.Error)
	for t := range v.cat.Topics() {
		if !t.Tiered() || !v.mayTopic(metadata.ActionDescribeTopic, t) {
			continue
		}
		for _, key := range store.KeysOf(t) {
			if part := s.cfg.Store.Local(key); part != nil && part.Running() {
				status, _ := s.cfg.Upkeep.Partition(part).TierStatus() // zero on a follower
				found = append(found, diagnosis.OfUploads(time.Now(), diagnosis.TopicOf(t), status.PendingAge, status.Error != "")...)
			}
		}
	}
	return found
}

func (s *Service) ledQueues(v viewer) (queues []diagnosis.Queue) {
	for _, q := range s.cfg.Queues.Led() {
		t, _, exists := q.Key().Find(v.cat)
		if !exists || !v.mayTopic(metadata.ActionReadOffsets, t) || !v.cat.CheckQueue(v.who, acl.Describe, q.Name(), t).Decision.Allowed() {
			continue
		}
		if state, open := q.Diagnose(); open {
			state.Topic, state.Name = diagnosis.TopicOf(t), q.Name()
			queues = append(queues, state)
		}
	}
	return diagnosis.MergeQueues(queues)
}

// diagnose combines the failures in info, the warnings of all nodes, and those that follow from the metadata.
func (s *Service) diagnose(by inspector, info *wire.ClusterInfo, problems []diagnosis.Problem, reported nodeWarnings) []wire.Diagnosis {
	cat := by.cat
	now := time.Now()
	found := slices.Concat(diagnosis.Failures(cat, info, problems, s.cfg.Events.Lost), reported.Findings,
		diagnosis.OfMachines(reported.Machines), diagnosis.OfCatalog(cat, by.mayName))
	for _, q := range diagnosis.MergeQueues(reported.Queues) {
		if t, queue := cat.KafkaTopic(q.Topic.Name), cat.Queue(q.Name); t != nil && queue != nil {
			found = append(found, q.Findings(now, len(t.Partitions), queue.Settings)...)
			found = append(found, q.DeadLetterFindings(now, cat, queue, t, s.cfg.MatchesGroups)...)
		}
	}
	if voters := s.cfg.Store.Metadata().Voters(); len(voters) == 2 {
		found = append(found, diagnosis.OfTwoVoters(s.cfg.Peers.Name(voters[0]), s.cfg.Peers.Name(voters[1])))
	}
	return diagnosis.Report(found)
}

// Events returns this node's name, and the latest events that it has seen.
func (s *Service) Events(a *broker.Access) (node string, _ []cluster.Event, _ error) {
	if err := a.RequireCluster(metadata.ActionReadServers); err != nil {
		return "", nil, err
	}
	return s.cfg.Peers.Name(s.cfg.Peers.Self()), s.cfg.Events.Latest(), nil
}
