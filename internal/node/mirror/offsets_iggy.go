package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// consumerOffsetsPerCall is the number after which a call to a primary takes no further partition.
const consumerOffsetsPerCall = 1024

var errOffsetsDeferred = errors.New("the source's response was full")

// readConsumerOffsets returns the offsets of Iggy consumers, of which Kafka reports none. With an error it still returns the known ones.
func readConsumerOffsets(
	ctx context.Context, from kmsg.Requestor, partitions []source.Partition,
) (offsets map[source.Partition][]store.ConsumerOffset, failure error) {
	offsets = map[source.Partition][]store.ConsumerOffset{}
	for len(partitions) > 0 {
		answers, unanswered := askForConsumerOffsets(ctx, from, partitions)
		var deferred []source.Partition
		for _, p := range partitions {
			err := cmp.Or(unanswered, source.ErrOmitted)
			if answer := answers[p]; answer != nil {
				offsets[p], err = consumerOffsetsIn(answer)
			}
			if errors.Is(err, errOffsetsDeferred) && len(deferred) < len(partitions)-1 { // each request must settle at least one
				deferred = append(deferred, p)
			} else if err != nil && failure == nil {
				failure = fmt.Errorf("list the offsets of %v: %w", p, err)
			}
		}
		partitions = deferred
	}
	maps.DeleteFunc(offsets, func(_ source.Partition, found []store.ConsumerOffset) bool { return len(found) == 0 })
	return offsets, failure
}

// askForConsumerOffsets requires the partitions of a topic to be adjacent.
func askForConsumerOffsets(
	ctx context.Context, from kmsg.Requestor, partitions []source.Partition,
) (map[source.Partition]*kmsg.ListOffsetsResponseTopicPartition, error) {
	req, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	asked.UnknownTags.Set(store.ConsumerOffsetsTag, nil)
	for i, p := range partitions {
		if i == 0 || p.Topic != partitions[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		asked.Partition, asked.Timestamp = p.ID, store.LatestOffset
		t.Partitions = append(t.Partitions, asked)
	}
	resp, err := req.RequestWith(ctx, from)
	answers := map[source.Partition]*kmsg.ListOffsetsResponseTopicPartition{}
	for _, t := range cmp.Or(resp, new(kmsg.ListOffsetsResponse)).Topics {
		for i, p := range t.Partitions {
			answers[source.Partition{Topic: t.Topic, ID: p.Partition}] = &t.Partitions[i]
		}
	}
	return answers, err
}

func consumerOffsetsIn(answer *kmsg.ListOffsetsResponseTopicPartition) (offsets []store.ConsumerOffset, err error) {
	err = kerr.ErrorForCode(answer.ErrorCode)
	answer.UnknownTags.Each(func(tag uint32, value []byte) {
		switch {
		case tag != store.ConsumerOffsetsTag, err != nil:
		case len(value) == 0:
			err = errOffsetsDeferred
		default:
			offsets, err = store.DecodeConsumerOffsets(value)
		}
	})
	return offsets, err
}

// partitionOffsets is an element of the request of cluster.CodeMirrorOffsets.
type partitionOffsets struct {
	Partition   store.Key
	Offsets     []store.ConsumerOffset
	CompareOnly bool `json:",omitempty"`
}

type consumerOffsetsReply struct {
	// Behind has, by topic, the offsets that are ahead of local ones which they do not replace.
	Behind map[string][]store.ConsumerOffset
}

// offerConsumerOffsets makes one attempt to store a round's Iggy offsets on their primaries.
func (l *link) offerConsumerOffsets(
	ctx context.Context, m *metadata.Mirror, r *offsetRound, targets offsetTargets, compareOnly bool,
) (behind []reader, failure error) {
	byNode := map[uint64][]partitionOffsets{}
	for p, target := range targets {
		if offsets := target.consumerOffsets(m, r.consumers[p]); len(offsets) > 0 {
			key := store.KeyOf(target.topic, target.topic.Partitions[p.ID])
			// Without a known leader this node is asked, and its refusal names the partition.
			node := cmp.Or(l.Router.Partition(key).Leader().Leader, l.Peers.Self())
			byNode[node] = append(byNode[node], partitionOffsets{key, offsets, compareOnly})
			failure = cmp.Or(failure, target.checkGroupsExist(offsets))
		}
	}
	var mu sync.Mutex
	var calls errgroup.Group
	for node, partitions := range byNode {
		calls.Go(func() error {
			found, err := l.sendConsumerOffsets(ctx, node, partitions)
			mu.Lock()
			defer mu.Unlock()
			behind = append(behind, found...)
			return err
		})
	}
	failure = cmp.Or(calls.Wait(), failure)
	return behind, failure
}

// checkGroupsExist keeps a promotion from dropping the offsets of a group that has yet to be created. Otherwise a later round stores them.
func (t offsetTarget) checkGroupsExist(offsets []store.ConsumerOffset) error {
	for _, o := range offsets {
		if t.final && o.Kind == wire.ConsumerGroup && t.topic.Group(wire.Name(o.Name)) == nil {
			return groupError(o.Name, fmt.Errorf("it has not been created in topic %s yet, or the profile's user may not describe it",
				t.topic.Kafka.Name))
		}
	}
	return nil
}

func (l *link) sendConsumerOffsets(ctx context.Context, node uint64, partitions []partitionOffsets) (behind []reader, failure error) {
	first, count := 0, 0
	for i, p := range partitions {
		if count += len(p.Offsets); count < consumerOffsetsPerCall && i < len(partitions)-1 {
			continue
		}
		reply, err := consumerOffsetsCall.Call(ctx, l.Router, node, partitions[first:i+1])
		first, count, failure = i+1, 0, cmp.Or(failure, err)
		for topic, offsets := range reply.Behind {
			for _, o := range offsets {
				behind = append(behind, iggyReader(o, topic))
			}
		}
	}
	return behind, failure
}

var consumerOffsetsCall = route.NodeCall[[]partitionOffsets, consumerOffsetsReply]{Code: cluster.CodeMirrorOffsets}

func (s *Service) serveConsumerOffsets(ctx context.Context, partitions []partitionOffsets) (consumerOffsetsReply, error) {
	var mu sync.Mutex
	var writes errgroup.Group
	cat, reply := s.Store.Catalog(), consumerOffsetsReply{map[string][]store.ConsumerOffset{}}
	for _, p := range partitions {
		t, _, exists := p.Partition.Find(cat)
		if !exists || !t.ReadOnly() {
			continue
		}
		writes.Go(func() error {
			behind, err := s.copyConsumerOffsets(ctx, t, p)
			if err != nil {
				return command.Refusef(wire.StatusOf(err), "store the Iggy offsets of %s/%d: %v", t.Kafka.Name, p.Partition.ID, err)
			}
			mu.Lock()
			defer mu.Unlock()
			reply.Behind[t.Kafka.Name] = append(reply.Behind[t.Kafka.Name], behind...)
			return nil
		})
	}
	return reply, writes.Wait()
}

func (s *Service) copyConsumerOffsets(ctx context.Context, t *metadata.Topic, p partitionOffsets) ([]store.ConsumerOffset, error) {
	local, copies := s.Router.Partition(p.Partition).Local(), p.Offsets
	if local == nil {
		return nil, wire.ErrTransientNotAccepted
	} else if p.CompareOnly {
		copies = nil // the call still confirms that this node is the primary
	}
	if err := local.CopyOffsets(ctx, t, copies, !copying(t)); err != nil {
		return nil, err
	}
	return local.LocalOffsetsBehind(t, p.Offsets), nil
}
