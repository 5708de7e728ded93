package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/mirror/source"
	"github.com/whippetmq/whippet/internal/route"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/internal/topicconfig"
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

// activeIggyGroups returns the source's Iggy groups with members, by topic. Any partition of the topic reports them.
func (l *link) activeIggyGroups(ctx context.Context, topics []*metadata.Topic) (map[string][]string, error) {
	first := slices.DeleteFunc(mirroredPartitions(onlyCopied(topics)...), func(p source.Partition) bool { return p.ID != 0 })
	found, err := readConsumerOffsets(ctx, l.source, first)
	readers := map[string][]string{}
	for p, offsets := range found {
		for _, o := range offsets {
			if o.Members > 0 {
				readers[p.Topic] = append(readers[p.Topic], o.Name)
			}
		}
	}
	return readers, err
}

// partitionOffsets is an element of the request of cluster.CodeMirrorOffsets.
type partitionOffsets struct {
	Partition store.Key
	Offsets   []store.ConsumerOffset
}

// storeConsumerOffsets makes one attempt to store a round's Iggy offsets on their primaries.
func (l *link) storeConsumerOffsets(ctx context.Context, m *metadata.Mirror, r *offsetRound, targets offsetTargets) (failure error) {
	byNode := map[uint64][]partitionOffsets{}
	for p, target := range targets {
		if offsets := target.consumerOffsets(m, r.consumers[p]); len(offsets) > 0 {
			key := store.KeyOf(target.topic, target.topic.Partitions[p.ID])
			// Without a known leader this node is asked, and its refusal names the partition.
			node := cmp.Or(l.Router.Partition(key).Leader().Leader, l.Peers.Self())
			byNode[node] = append(byNode[node], partitionOffsets{key, offsets})
			failure = cmp.Or(failure, checkGroupsExist(target.topic, offsets))
		}
	}
	var calls errgroup.Group
	for node, partitions := range byNode {
		calls.Go(func() error { return l.sendConsumerOffsets(ctx, node, partitions) })
	}
	return cmp.Or(calls.Wait(), failure)
}

// checkGroupsExist keeps a promotion from dropping the offsets of a group that has yet to be created. Otherwise a later round stores them.
func checkGroupsExist(t *metadata.Topic, offsets []store.ConsumerOffset) error {
	for _, o := range offsets {
		if t.Mirror.State == wire.MirrorPromoting && o.Kind == wire.ConsumerGroup && t.Group(wire.Name(o.Name)) == nil {
			return groupError(o.Name, fmt.Errorf("it has not been created in topic %s yet, or the profile's user may not describe it", t.Kafka.Name))
		}
	}
	return nil
}

func (l *link) sendConsumerOffsets(ctx context.Context, node uint64, partitions []partitionOffsets) (failure error) {
	first, count := 0, 0
	for i, p := range partitions {
		if count += len(p.Offsets); count >= consumerOffsetsPerCall || i == len(partitions)-1 {
			_, err := route.CallNodeJSON[struct{}](ctx, l.Router, node, cluster.CodeMirrorOffsets, partitions[first:i+1])
			first, count, failure = i+1, 0, cmp.Or(failure, err)
		}
	}
	return failure
}

func (s *Service) serveConsumerOffsets(ctx context.Context, partitions []partitionOffsets) (struct{}, error) {
	var writes errgroup.Group
	cat := s.Store.Catalog()
	for _, p := range partitions {
		t, _, exists := p.Partition.Find(cat)
		if !exists || !t.ReadOnly() {
			continue
		}
		writes.Go(func() error {
			var err error = wire.ErrTransientNotAccepted
			if local := s.Router.Partition(p.Partition).Local(); local != nil {
				err = local.CopyOffsets(ctx, t, p.Offsets, !copying(t))
			}
			if err != nil {
				return topicconfig.Errorf(wire.StatusOf(err), "store the Iggy offsets of %s/%d: %v", t.Kafka.Name, p.Partition.ID, err)
			}
			return nil
		})
	}
	return struct{}{}, writes.Wait()
}
