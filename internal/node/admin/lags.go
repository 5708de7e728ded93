package admin

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (s *Service) registerLags() {
	lagsQuery.Handle(s.cfg.Router, runLags)
	kafkaLagQuery.Handle(s.cfg.Router, runKafkaLag)
	holdersQuery.Handle(s.cfg.Router, runHolders)
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.lags), Authorize: broker.ByHandler},
		broker.Command{Run: broker.Handle(s.holders), Authorize: broker.ByHandler, Timeout: store.StartWait},
	)
}

func (s *Service) lags(ctx context.Context, a *broker.Access, m *wire.GetLags) (wire.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	lags, err := s.topicLags(ctx, t, m)
	if err != nil {
		return nil, err
	}
	if m.Kafka && !a.MayBackUp() {
		for i := range lags.Lags {
			lags.Lags[i].Metadata = "" // it belongs to the group, and the user may only read the topic
		}
	}
	return lags, nil
}

// Lag is how far a consumer group is behind.
type Lag struct {
	Stream, Topic, Group string
	Partition            uint32 // not of a sum
	Messages             uint64
	Waiting              time.Duration // since when the next message is there; 0 = not known, or not of a sum

	Kafka bool // the group is one of Kafka clients

	part  *store.Partition
	group wire.Lag // names the group for MeasureLag
}

const (
	// lagPartitions and lagGroups bound how much is told of: what is most behind.
	lagPartitions = 100
	lagGroups     = 1000
	// lagPause is how long a result is cached, because computing it may read from the disk.
	lagPause = 10 * time.Second
)

// lagging remembers the last answer of GroupLags.
type lagging struct {
	mu                 sync.Mutex
	at                 time.Time
	partitions, groups []Lag
}

// GroupLags returns the lag of consumer groups in the partitions that this node leads, per partition and in total. Across the cluster, each
// partition is reported once.
func (s *Service) GroupLags() (partitions, groups []Lag) {
	l := &s.lagging
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at.IsZero() || time.Since(l.at) >= lagPause {
		l.partitions, l.groups = s.groupLags()
		l.at = time.Now()
	}
	return l.partitions, l.groups
}

func (s *Service) groupLags() (partitions, groups []Lag) {
	cat := s.cfg.Metadata.Catalog()
	for stream := range cat.Streams() {
		for t := range stream.Topics() {
			first := len(groups)
			for _, g := range t.Groups() {
				groups = append(groups, Lag{Stream: stream.Name, Topic: t.Name, Group: g.Name, group: wire.Lag{Kind: wire.ConsumerGroup, ID: g.ID}})
			}
			partitions = append(partitions, s.lagsOf(t, groups[first:])...)
			if len(partitions) > 10*lagPartitions {
				partitions = largest(partitions, lagPartitions)
			}
		}
	}
	kafkaPartitions, kafkaGroups := s.kafkaLags(cat)
	partitions = largest(append(partitions, kafkaPartitions...), lagPartitions)
	s.measureLagAge(partitions)
	return partitions, largest(append(groups, kafkaGroups...), lagGroups)
}

// kafkaLags is groupLags for Kafka groups. The groups of a coordinator that cannot be reached are absent.
func (s *Service) kafkaLags(cat *metadata.Catalog) (partitions, groups []Lag) {
	sums := map[[3]string]int{} // indexes of groups
	offsets, _ := s.cfg.Router.KafkaOffsets(context.Background(), store.OffsetQuery{})
	for _, o := range offsets {
		t, _, exists := o.Partition.Find(cat)
		part := s.cfg.Store.Local(o.Partition)
		if !exists || part == nil || !part.Running() || !part.Leadership().Elected {
			continue
		}
		l := Lag{Stream: cat.StreamByID(t.Stream).Name, Topic: t.Name, Group: o.Lag.Name, Kafka: true, group: o.Lag}
		key := [3]string{l.Stream, l.Topic, l.Group}
		if _, known := sums[key]; !known {
			sums[key] = len(groups)
			groups = append(groups, l)
		}
		l.Partition, l.part, l.Messages = part.ID, part, store.KafkaGroupLag(l.group, part.Stats())
		groups[sums[key]].Messages += l.Messages
		if partitions = append(partitions, l); len(partitions) > 10*lagPartitions {
			partitions = largest(partitions, lagPartitions)
		}
	}
	return partitions, groups
}

// lagsOf returns the lag of groups in each partition of their topic, and adds it to their totals.
func (s *Service) lagsOf(t *metadata.Topic, groups []Lag) (partitions []Lag) {
	if len(groups) == 0 {
		return nil
	}
	for _, mp := range t.Partitions {
		part := s.cfg.Store.Local(store.KeyOf(t, mp))
		if part == nil || !part.Running() || !part.Leadership().Elected {
			continue
		}
		st := part.Stats()
		for i := range groups {
			l := groups[i]
			l.Partition, l.part, l.Messages = mp.ID, part, part.GroupLag(st, l.group.ID)
			groups[i].Messages += l.Messages
			partitions = append(partitions, l)
		}
	}
	return partitions
}

func largest(lags []Lag, n int) []Lag {
	slices.SortStableFunc(lags, func(x, y Lag) int { return cmp.Compare(y.Messages, x.Messages) })
	return lags[:min(n, len(lags))]
}

// measureLagAge sets how long the next message of each lag has been waiting, as far as the memory budget and the time limit allow.
func (s *Service) measureLagAge(lags []Lag) {
	ctx, cancel := context.WithTimeout(context.Background(), store.SyncWait)
	defer cancel()
	res, err := s.cfg.Store.NewBudget(nil).Reserve(ctx, store.ShortPoll)
	if err != nil {
		return
	}
	defer res.Cancel()
	for i := range lags {
		l := &lags[i]
		if l.Messages == 0 || ctx.Err() != nil {
			return
		}
		w := l.group
		if l.part.MeasureLag(ctx, &w, &res) == nil {
			l.Waiting = time.Duration(w.Waiting) * time.Microsecond
		}
	}
}
