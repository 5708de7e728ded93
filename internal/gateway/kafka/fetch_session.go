package kafka

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// sessionRecheckInterval is how often a session in use reads all its partitions. Only a read makes the primary of a quiescent group confirm
// its leadership, so one that is cut off would otherwise never send its consumers elsewhere.
const sessionRecheckInterval = time.Second

// fetchSession is an incremental fetch session (KIP-227): the partitions of a consumer, and what it has been told about each.
//
// A round reads only the pending partitions. Every other partition has no error and nothing to read at its fetch offset, the consumer knows
// its offsets, and its subscription reports the next change. A new catalog makes all partitions pending, which covers permissions and
// topics that are deleted, recreated or renamed.
type fetchSession struct {
	id, epoch  int32 // epoch is that of the next request
	byID       bool  // its topics are keyed by id; see startFetch
	partitions map[topicPartition]*sessionPartition
	size       int64 // estimated memory
	lastTurn   uint64
	pending    []*sessionPartition

	// What the last read of all partitions relied on, and when it was.
	catalog   *metadata.Catalog
	level     store.Isolation
	refusal   broker.FetchRefusal
	rechecked time.Time

	wake    chan struct{} // capacity 1; receives after changed has grown
	mu      sync.Mutex
	changed []*sessionPartition // guarded by mu
}

// sessionPartition is a partition of a fetchSession.
type sessionPartition struct {
	session      *fetchSession
	topic        string
	asked        kmsg.FetchRequestTopicPartition
	subscription store.Subscription

	// turn orders the partitions of a round. One that returns records moves to the end, so that none starves when responses are full.
	turn               uint64
	pending, forgotten bool
	reported           partitionOffsets
	latest             partitionRead
}

// partitionOffsets are the offsets in a response.
type partitionOffsets struct{ highWatermark, lastStable, logStart int64 }

// unreported differs from the offsets of every partition, so the next response includes the partition.
var unreported = partitionOffsets{highWatermark: -1}

// partitionRead is the result of the latest round for a partition. It takes effect only if that round's response is sent.
type partitionRead struct {
	offsets    partitionOffsets // unreported after an error
	hasRecords bool
	atEnd      bool
}

func newFetchSession(id int32) *fetchSession {
	return &fetchSession{id: id, partitions: map[topicPartition]*sessionPartition{}, wake: make(chan struct{}, 1)}
}

// PartitionChanged implements [store.Subscriber].
func (p *sessionPartition) PartitionChanged() {
	s := p.session
	s.mu.Lock()
	s.changed = append(s.changed, p)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func sessionEntrySize(topic string) int64 { return fetchEntrySize + int64(len(topic)) }

// sizeWith returns the session's memory and its number of partitions, with those that req adds.
func (s *fetchSession) sizeWith(req *kmsg.FetchRequest) (size int64, partitions int) {
	size, partitions = s.size, len(s.partitions)
	for _, t := range req.Topics {
		for i := range t.Partitions {
			if s.partitions[topicPartition{t.Topic, t.Partitions[i].Partition}] == nil {
				size, partitions = size+sessionEntrySize(t.Topic), partitions+1
			}
		}
	}
	return size, partitions
}

// update adds, changes and removes the partitions that req names.
func (s *fetchSession) update(req *kmsg.FetchRequest) {
	for _, t := range req.Topics {
		for _, asked := range t.Partitions {
			key := topicPartition{t.Topic, asked.Partition}
			p := s.partitions[key]
			if p == nil {
				p = &sessionPartition{session: s, topic: t.Topic, turn: s.nextTurn(), reported: unreported}
				p.subscription.Subscriber = p
				s.partitions[key], s.size = p, s.size+sessionEntrySize(t.Topic)
			}
			p.asked = asked
			s.markPending(p)
		}
	}
	for _, t := range req.ForgottenTopics {
		for _, id := range t.Partitions {
			key := topicPartition{t.Topic, id}
			if p := s.partitions[key]; p != nil {
				p.subscription.Cancel()
				p.forgotten, s.size = true, s.size-sessionEntrySize(t.Topic)
				delete(s.partitions, key)
			}
		}
	}
	if len(req.ForgottenTopics) > 0 { // now, because no round follows if a quota refuses the request
		s.pending = slices.DeleteFunc(s.pending, func(p *sessionPartition) bool { return p.forgotten })
	}
}

func (s *fetchSession) nextTurn() uint64 {
	s.lastTurn++
	return s.lastTurn
}

func (s *fetchSession) markPending(p *sessionPartition) {
	if !p.pending && !p.forgotten {
		p.pending, s.pending = true, append(s.pending, p)
	}
}

// collectPending brings s.pending up to date, in the order in which a round reads it.
func (s *fetchSession) collectPending(cat *metadata.Catalog, level store.Isolation, refusal broker.FetchRefusal) {
	select {
	case <-s.wake: // first, so that a later change leaves a signal
	default:
	}
	s.mu.Lock()
	for _, p := range s.changed {
		s.markPending(p)
	}
	clear(s.changed)
	s.changed = s.changed[:0]
	s.mu.Unlock()

	if cat != s.catalog || level != s.level || refusal != s.refusal || time.Since(s.rechecked) >= sessionRecheckInterval {
		s.catalog, s.level, s.rechecked = cat, level, time.Now()
		s.refusal = refusal
		for _, p := range s.partitions {
			s.markPending(p)
		}
	}
	slices.SortFunc(s.pending, func(a, b *sessionPartition) int { return cmp.Compare(a.turn, b.turn) })
}

// readSession is readPartitions for a session. The response has only the partitions with records, an error, a redirect or new offsets. A
// topic appears once for each run of its partitions.
func (c *conn) readSession(access *broker.Access, req *kmsg.FetchRequest, s *fetchSession) fetchRound {
	round := c.newFetchRound(access, req)
	round.resp.SessionID = s.id
	s.collectPending(access.Catalog, round.level, round.rack.refusal)
	entries, used := make([]kmsg.FetchResponseTopicPartition, len(s.pending)), 0
	for _, p := range s.pending {
		out, sizeBefore := &entries[used], round.size
		c.answerPartition(&round, access, p.topic, &p.asked, &p.subscription, out)
		if p.latest = (partitionRead{offsets: unreported}); out.ErrorCode == 0 {
			offsets := partitionOffsets{out.HighWatermark, out.LastStableOffset, out.LogStartOffset}
			end := readableEnd(out, round.level) // negative while a follower is behind the consumer
			p.latest = partitionRead{offsets, round.size > sizeBefore, end >= 0 && p.asked.FetchOffset >= end}
			if !p.latest.hasRecords && offsets == p.reported && out.PreferredReadReplica == noReplica {
				continue
			}
		}
		if topics := round.resp.Topics; len(topics) == 0 || topics[len(topics)-1].Topic != p.topic {
			round.resp.Topics = append(topics, fetchedTopic(p.topic, entries[used:used]))
		}
		t := &round.resp.Topics[len(round.resp.Topics)-1]
		t.Partitions, used = t.Partitions[:len(t.Partitions)+1], used+1
	}
	s.dropIdle()
	return round
}

// dropIdle removes the partitions from s.pending that have nothing to report until they change. One that has returned records stays,
// because the consumer gets them again unless it advances its offset.
func (s *fetchSession) dropIdle() {
	s.pending = slices.DeleteFunc(s.pending, func(p *sessionPartition) bool {
		p.pending = !p.latest.atEnd || p.latest.hasRecords || p.latest.offsets != p.reported
		return !p.pending
	})
}

// markReported records that the consumer gets the response of the latest round.
func (s *fetchSession) markReported() {
	for _, p := range s.pending {
		if p.reported = p.latest.offsets; p.latest.hasRecords {
			p.turn = s.nextTurn()
		}
	}
	s.dropIdle()
}

func (s *fetchSession) cancelSubscriptions() {
	for _, p := range s.partitions {
		p.subscription.Cancel()
	}
}
