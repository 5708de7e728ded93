package tieradmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

const (
	// StoreTimeout is below the default request timeout of clients, so that they learn why a store has failed.
	StoreTimeout = 25 * time.Second
	// deepVerifyTimeout allows the download of the largest object at 4 MB/s.
	deepVerifyTimeout = 5 * time.Minute
	// maxLoggedName bounds a client's name of an object. Only its end, without the location, identifies the object.
	maxLoggedName = 512
)

func (s *Service) register() {
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.getTieredTopics), Authorize: broker.ByHandler},
		broker.Command{Run: broker.Handle(s.getTieredTopic), ActiveLogin: true, Authorize: broker.ByHandler},
		broker.Command{
			Run: broker.Handle(s.getObjectStore), ActiveLogin: true, Authorize: handler.ReadServers,
			Refusal: broker.RefuseWith(func(r *wire.ObjectStore, why wire.Refusal) { r.Refusal = why }),
		},
		broker.Command{
			Run: broker.Handle(s.verifyTier), Authorize: handler.ReadServers, Explain: explainStoreError,
			Refusal: broker.RefuseWith(func(r *wire.VerifiedTier, why wire.Refusal) { r.Refusal = why }),
		},
		broker.Command{
			Run: broker.Handle(s.claimObjectStore), ActiveLogin: true, Catalog: broker.Current, Authorize: handler.ManageServers,
			Timeout: StoreTimeout, Explain: explainStoreError,
			Refusal: broker.RefuseWith(func(r *wire.ClaimedObjectStore, why wire.Refusal) { r.Refusal = why }),
		},
		broker.Command{
			Run: broker.Handle(s.giveUpObject), Authorize: broker.ByHandler, Explain: explainStoreError,
			Refusal: broker.RefuseWith(func(r *wire.GivenUpObject, why wire.Refusal) { r.Refusal = why }),
		},
	)
}

func (s *Service) getObjectStore(ctx context.Context, _ *broker.Access, q *wire.GetObjectStore) (wire.Reply, error) {
	asking, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	status, err := s.cfg.Keeper.Status(asking)
	reply := &wire.ObjectStore{ObjectStoreStatus: wire.ObjectStoreStatus{
		Location: status.Location, Error: status.Error, LastCollection: status.LastCollection,
		ForeignClaims: uint64(status.ForeignClaims), MissingObjects: uint64(status.MissingObjects),
	}}
	if err == nil && q.CountUnreferenced {
		ctx, cancel := context.WithTimeout(ctx, StoreTimeout)
		defer cancel()
		count, err := s.cfg.Keeper.CountUnreferenced(ctx)
		if err == nil {
			reply.Unreferenced = &count
		}
		return reply, explainStoreError(err)
	}
	return reply, handler.Coarse(err)
}

// verifyTier reveals the store's location, and costs as much as reading the topic, so it needs both permissions.
func (s *Service) verifyTier(ctx context.Context, a *broker.Access, q *wire.VerifyTier) (wire.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionPoll, q.Stream, q.Topic)
	switch {
	case err != nil:
		return nil, err
	case q.Partition >= uint32(len(t.Partitions)):
		return nil, wire.ErrPartitionNotFound
	case !t.Tiered():
		return &wire.VerifiedTier{Refusal: wire.Refusal{Code: wire.ErrInvalidOptionValue, Reason: "the topic is not tiered"}}, nil
	}
	timeout := StoreTimeout
	if q.Deep {
		timeout = deepVerifyTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	page, err := s.cfg.Keeper.Verify(ctx, t, t.Partitions[q.Partition], q.From, q.Deep)
	reply := new(wire.VerifiedTier)
	reply.Objects, reply.Bytes, reply.More, reply.Next = uint64(page.Objects), page.Bytes, page.More, page.Next
	for _, p := range page.Problems {
		reply.Problems = append(reply.Problems, wire.ObjectProblem{Object: p.Object, Start: p.Base, End: p.Next, Cause: p.Cause, Local: p.Local})
	}
	return reply, err
}

// claimObjectStore needs a current catalog, because the metadata leader does not authorize a claim again.
func (s *Service) claimObjectStore(ctx context.Context, a *broker.Access, q *wire.ClaimObjectStore) (wire.Reply, error) {
	removed, err := s.cfg.Keeper.Claim(ctx, q.AllowEmpty)
	var outcome error
	if err != nil {
		outcome = wire.ErrTransientNotCommitted // some claims may have been deleted
	} else {
		s.cfg.Logger.Info("object store claimed", "user", a.UserName(), "address", a.Address().String())
	}
	a.Audit(outcome, 0, "ClaimObjectStore", metadata.ClusterResource(), "removed_claims", removed)
	return &wire.ClaimedObjectStore{Removed: uint64(removed)}, err
}

// giveUpObject catches up with the metadata leader, because the primary does not authorize it again. It needs no pin:
// an object's name has the incarnation of its partition.
func (s *Service) giveUpObject(ctx context.Context, a *broker.Access, q *wire.GiveUpObject) (wire.Reply, error) {
	if err := s.cfg.Placement.SyncAndAuthorize(ctx, a, q); err != nil {
		return nil, err
	}
	t, err := a.RequireTopic(metadata.ActionDeleteTopic, q.Stream, q.Topic)
	if err != nil {
		return nil, err
	}
	mp, exists := t.Partition(q.Partition)
	if !exists {
		return nil, wire.ErrPartitionNotFound
	}
	ctx, cancel := context.WithTimeout(ctx, 2*deepVerifyTimeout)
	defer cancel()
	object := q.Object[max(0, len(q.Object)-maxLoggedName):]
	if err = s.cfg.Keeper.GiveUp(ctx, t, mp, object, q.Force); err == nil {
		s.cfg.Logger.Warn("tiered object given up", "topic", t.Kafka.Name, "partition", mp.ID, "object", object,
			"user", a.UserName())
	}
	a.Audit(err, 0, "GiveUpObject", metadata.TopicResource(t), "partition", mp.ID, "object", object)
	return new(wire.GivenUpObject), err
}

// explainStoreError gives all of the keeper's refusals one code.
func explainStoreError(err error) error {
	if refused, ok := errors.AsType[*wire.Refusal](err); ok {
		return &wire.Refusal{Code: wire.ErrObjectStore, Reason: refused.Reason}
	}
	return err
}

// Prepare checks the object store if the settings of an authorized request enable tiering.
func (s *Service) Prepare(ctx context.Context, settings wire.Options) error {
	if !metadata.EnablesTiering(settings) {
		return nil
	}
	return s.cfg.Keeper.Prepare(ctx)
}

// hiddenCause replaces an upload error, which may name the bucket, its endpoint or an access key id.
const hiddenCause = "no upload progress; viewing the cause requires read_servers"

func (s *Service) getTieredTopics(ctx context.Context, a *broker.Access, _ *wire.GetTieredTopics) (wire.Reply, error) {
	var topics []*metadata.Topic
	for t := range a.Catalog.Topics() {
		if t.Tiered() && a.MayTopic(metadata.ActionDescribeTopic, t) {
			topics = append(topics, t)
		}
	}
	list := s.describeTiers(ctx, a, topics...)
	for i := range list {
		list[i].Partitions = nil
	}
	return &wire.TieredTopics{Topics: list}, nil
}

func (s *Service) getTieredTopic(ctx context.Context, a *broker.Access, q *wire.GetTieredTopic) (wire.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, q.Stream, q.Topic)
	if err != nil {
		return nil, err
	}
	return &s.describeTiers(ctx, a, t)[0], nil
}

// describeTiers asks the primaries of the topics' partitions.
func (s *Service) describeTiers(ctx context.Context, a *broker.Access, topics ...*metadata.Topic) []wire.TieredTopic {
	var keys []store.Key
	for _, t := range topics {
		keys = append(keys, store.KeysOf(t)...)
	}
	statuses := s.cfg.Keeper.PartitionStatuses(ctx, keys...)
	if !a.May(metadata.ActionReadServers, metadata.ClusterResource()) {
		for _, status := range statuses {
			if status != nil && status.Error != "" {
				status.Error = hiddenCause
			}
		}
	}
	list := make([]wire.TieredTopic, len(topics))
	for i, t := range topics {
		list[i], statuses = sumTiers(a.Catalog, t, statuses), statuses[len(t.Partitions):]
	}
	return list
}

// sumTiers describes a topic from the statuses of its partitions, of which the unknown ones are nil.
func sumTiers(cat *metadata.Catalog, t *metadata.Topic, statuses []*upkeep.TierStatus) wire.TieredTopic {
	out := wire.TieredTopic{
		StreamID: t.Stream, TopicID: t.ID, Stream: cat.StreamByID(t.Stream).Name, Topic: t.Name, KafkaName: t.Kafka.Name,
		Enabled: t.Tiered(), Paused: t.Tiering().CopyDisabled, PartitionsCount: uint32(len(t.Partitions)),
	}
	for i, mp := range t.Partitions {
		p := tieredPartition(mp.ID, statuses[i])
		out.Partitions = append(out.Partitions, p)
		out.Add(p.TierUsage)
		if !p.Known {
			out.Unavailable++
		} else if p.Error != "" && out.Error == "" {
			out.Error = fmt.Sprintf("partition %d: %s", p.ID, p.Error)
		}
	}
	return out
}

func tieredPartition(id uint32, s *upkeep.TierStatus) wire.TieredPartition {
	if s == nil {
		return wire.TieredPartition{ID: id}
	}
	return wire.TieredPartition{
		ID: id, Known: true, Start: s.Start, LocalStart: s.LocalStart, UploadedEnd: s.UploadedEnd, End: s.Next, Error: s.Error,
		TierUsage: wire.TierUsage{
			LocalBytes: s.LocalBytes, RemoteBytes: s.RemoteBytes, Objects: s.Objects,
			PendingBytes: s.PendingBytes, PendingAge: uint64(s.PendingAge.Microseconds()),
		},
	}
}

// TierMetrics are a node's metrics of tiered storage.
type TierMetrics struct {
	Topics   []wire.TieredTopic // sums over the partitions that the node leads
	Requests []tier.RequestStats
	Cache    tier.CacheStats
	Store    keeper.Status
}

// TierMetrics does no I/O. It returns nil if the node has no object store.
func (s *Service) TierMetrics() *TierMetrics {
	bucket, cat := s.cfg.Store.Bucket(), s.cfg.Metadata.Catalog()
	if bucket == nil {
		return nil
	}
	m := &TierMetrics{Requests: bucket.Requests(), Cache: s.cfg.Store.TierCacheStats(), Store: s.cfg.Keeper.LocalStatus()}
	for t := range cat.Topics() {
		if !t.Tiered() {
			continue
		}
		if sum := sumTiers(cat, t, s.ledTierStatuses(t)); sum.Unavailable < sum.PartitionsCount {
			m.Topics = append(m.Topics, sum)
		}
	}
	return m
}

// ledTierStatuses has nil for the partitions that this node does not lead.
func (s *Service) ledTierStatuses(t *metadata.Topic) []*upkeep.TierStatus {
	statuses := make([]*upkeep.TierStatus, len(t.Partitions))
	for i, mp := range t.Partitions {
		if part := s.cfg.Store.Local(store.KeyOf(t, mp)); part != nil && part.Running() {
			if status, leads := s.cfg.Upkeep.Partition(part).TierStatus(); leads {
				statuses[i] = &status
			}
		}
	}
	return statuses
}
