package store

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Revocation is a partition that a member of a consumer group has to give up.
type Revocation struct {
	metadata.Revocation
	Topic *metadata.Topic
	Group uint32
	Owner *metadata.Member
}

// Revocations yields the pending revocations of a catalog.
func Revocations(cat *metadata.Catalog) iter.Seq[Revocation] {
	return revocationsOf(cat.Topics())
}

func revocationsOf(topics iter.Seq[*metadata.Topic]) iter.Seq[Revocation] {
	return func(yield func(Revocation) bool) {
		for t := range topics {
			for _, g := range t.Groups() {
				for _, m := range g.Members {
					for i := 0; m != nil && i < len(m.Revocations); i++ {
						if !yield(Revocation{m.Revocations[i], t, g.ID, m}) {
							return
						}
					}
				}
			}
		}
	}
}

// Finished reports whether the owner has committed all that the partition's primary served it, or its time is up.
func (v Revocation) Finished(primary *partition.Replica, now uint64, timeout time.Duration) (finished, timedOut bool) {
	timedOut = now >= v.CreatedAt+uint64(timeout.Microseconds())
	return timedOut || primary.Drained(v.Group, v.Owner.Client, v.Owner.Joined), timedOut
}

// HandOver returns what the metadata needs to complete the revocation.
func (v Revocation) HandOver() metadata.HandOver {
	return metadata.HandOver{Stream: v.Topic.Stream, Topic: v.Topic.ID, Group: v.Group, Partition: v.Partition, Created: v.Created}
}

// RevocationStarts has the monotonic time at which each pending revocation began, so that a step of the clock does not affect its timeout.
// The zero value is ready to use. It is not safe for concurrent use.
type RevocationStarts struct {
	at map[revocationID]time.Duration

	catalog *metadata.Catalog // of the previous call
	topics  []*metadata.Topic // those of its topics that have revocations, in order of their ids
}

// pendingIn is Revocations, but visits only the topics that have changed or had revocations. It runs after every change of the metadata.
func (r *RevocationStarts) pendingIn(cat *metadata.Catalog) iter.Seq[Revocation] {
	r.topics = slices.DeleteFunc(r.topics, func(t *metadata.Topic) bool {
		_, now := cat.Topic(wire.ID(t.Stream), wire.ID(t.ID))
		return now != t
	})
	for _, t := range cat.ChangedTopics(r.catalog) {
		if t != nil && hasRevocations(t) {
			r.topics = append(r.topics, t)
		}
	}
	slices.SortFunc(r.topics, func(a, b *metadata.Topic) int {
		return cmp.Or(cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.ID, b.ID))
	})
	r.catalog = cat
	return revocationsOf(slices.Values(r.topics))
}

func hasRevocations(t *metadata.Topic) bool {
	return slices.ContainsFunc(t.Groups(), func(g *metadata.Group) bool {
		return slices.ContainsFunc(g.Members, func(m *metadata.Member) bool { return m != nil && len(m.Revocations) > 0 })
	})
}

type revocationID struct {
	metadata.HandOver

	createdAt uint64
}

// FinishedRevocations returns the finished revocations of partitions led here, and whether any revocation is pending in the cluster.
// It updates starts, which the caller keeps between calls.
func (s *Store) FinishedRevocations(ctx context.Context, starts *RevocationStarts, timeout time.Duration,
) (finished metadata.HandedOver, pending bool) {
	ctx, cancel := context.WithTimeout(ctx, SyncWait)
	defer cancel()
	known := starts.at
	starts.at = map[revocationID]time.Duration{}
	for v := range starts.pendingIn(s.Catalog()) {
		pending = true
		id := revocationID{v.HandOver(), v.CreatedAt}
		began, ok := known[id]
		if !ok {
			now := s.cfg.Clock.Now()
			began = s.cfg.Clock.Mono() - time.Duration(now-min(now, v.CreatedAt))*time.Microsecond
		}
		starts.at[id] = began
		part := s.Local(KeyOf(v.Topic, v.Topic.Partitions[v.Partition]))
		// A deposed leader does not know what the owner has polled since.
		if part == nil || !part.Running() || !part.VerifyLeader(ctx) || !part.awaitOwners(ctx) {
			continue
		}
		if ok, _ := v.Finished(part.machine, v.CreatedAt+uint64((s.cfg.Clock.Mono()-began).Microseconds()), timeout); ok {
			finished = append(finished, v.HandOver())
		}
	}
	return finished, pending
}
