package groupcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// SavedGroup is the JSON of "group describe", which "group seek --to-file" restores.
type SavedGroup struct {
	apijson.KafkaGroupDetails

	// Uncommitted are the partitions of the group's topics in which it has no offset. A missing row of Offsets does not prove that, since
	// users filter the rows.
	Uncommitted []apijson.KafkaPartitions `json:"uncommitted,omitempty"`
}

// topicPartition names a partition as Kafka's clients do.
type topicPartition struct {
	topic string
	id    uint32
}

func saveGroup(inv *core.Invocation, g *wire.KafkaGroupDetails) SavedGroup {
	saved := SavedGroup{KafkaGroupDetails: apijson.KafkaGroupDetailsOf(g)}
	if !inv.Out.JSON {
		return saved
	}
	committed := map[topicPartition]bool{}
	for _, o := range g.Offsets {
		committed[topicPartition{o.Topic, o.PartitionID}] = o.Committed != wire.UnknownOffset
	}
	for _, name := range g.Topics {
		t, err := inv.Conn.KafkaTopic(inv.Ctx, name)
		if err != nil {
			inv.Warn("%v", core.Failed(err, "count the partitions of topic %s", name))
			continue
		}
		var ids []uint32
		for id := range t.PartitionsCount {
			if !committed[topicPartition{name, id}] {
				ids = append(ids, id)
			}
		}
		if len(ids) > 0 {
			saved.Uncommitted = append(saved.Uncommitted, apijson.KafkaPartitions{Topic: name, Partitions: ids})
		}
	}
	return saved
}

// offsetsFile is the content of a file for "group seek --to-file".
type offsetsFile struct {
	positions []wire.KafkaPosition
	// wholeGroup is set if the file describes a group, and is not just a list of offsets.
	wholeGroup  bool
	uncommitted map[topicPartition]bool
}

// finishRestore follows a seek to the state of a whole group. It deletes the offsets in partitions that are known to have had none, and
// adds them to change. It warns of the other offsets that the seek has left as they were.
func finishRestore(
	inv *core.Invocation, seek *wire.SeekKafkaGroup, uncommitted map[topicPartition]bool, change *wire.KafkaGroupChange,
) error {
	g, err := inv.Conn.DescribeKafkaGroup(inv.Ctx, seek.Name)
	switch {
	case seek.DryRun && errors.Is(err, wire.ErrConsumerGroupNameNotFound): // the seek would create it
		return nil
	case seek.DryRun && err != nil:
		return groupFailed(inv, err, "describe", seek.Name)
	case err != nil:
		return fmt.Errorf("the offsets are committed, but the group may have others; repeat the command: %w", err)
	}
	stale, kept := leftoverOffsets(g, seek.Topics, uncommitted, change.Offsets)
	if len(stale) > 0 && !seek.DryRun {
		_, err = inv.Conn.RemoveKafkaOffsets(inv.Ctx, seek.Name, partitionsByTopic(stale)...)
	}
	switch {
	case errors.Is(err, wire.ErrUnauthorized): // a seek needs fewer permissions than a deletion
		_, kept = leftoverOffsets(g, seek.Topics, nil, change.Offsets)
	case err != nil:
		return fmt.Errorf("the saved offsets are committed, but those in %s are not deleted; repeat the command: %w", topicList(stale), err)
	case len(stale) > 0:
		change.Offsets = append(change.Offsets, stale...)
		inv.Warn("the saved group had no offsets in %s, so its consumers start there as their auto.offset.reset says", topicList(stale))
	}
	if len(kept) > 0 {
		inv.Warn(`the group keeps offsets that its source does not have. To delete them, run "whippet group offset-delete %s --topic %s"`,
			localnode.Quote(seek.Name), topicList(kept))
	}
	return nil
}

// leftoverOffsets returns a group's offsets in the selected partitions that a seek has not moved, as deletions. No selection means all.
func leftoverOffsets(
	g *wire.KafkaGroupDetails, selection []wire.KafkaPartitions, uncommitted map[topicPartition]bool, moves []wire.KafkaOffsetChange,
) (stale, kept []wire.KafkaOffsetChange) {
	// A topic is restored exactly only if the file covers all of its offsets. Otherwise the user may have removed rows to leave them alone.
	moved, exact := map[topicPartition]bool{}, map[string]bool{}
	for _, o := range moves {
		moved[topicPartition{o.Topic, o.PartitionID}] = true
		exact[o.Topic] = true
	}
	var leftovers []wire.KafkaOffsetChange
	for _, o := range g.Offsets {
		p := topicPartition{o.Topic, o.PartitionID}
		if o.Committed == wire.UnknownOffset || moved[p] || len(selection) > 0 && !slices.ContainsFunc(selection, p.in) {
			continue
		}
		position := wire.KafkaPosition{Topic: o.Topic, PartitionID: o.PartitionID, Offset: wire.UnknownOffset}
		leftovers = append(leftovers, wire.KafkaOffsetChange{KafkaPosition: position, Previous: o.Committed})
		exact[o.Topic] = exact[o.Topic] && uncommitted[p]
	}
	for _, o := range leftovers {
		if exact[o.Topic] {
			stale = append(stale, o)
		} else {
			kept = append(kept, o)
		}
	}
	return stale, kept
}

func (p topicPartition) in(t wire.KafkaPartitions) bool {
	return t.Topic == p.topic && (len(t.Partitions) == 0 || slices.Contains(t.Partitions, p.id))
}

// partitionsByTopic requires offsets that are sorted by topic.
func partitionsByTopic(offsets []wire.KafkaOffsetChange) (topics []wire.KafkaPartitions) {
	for _, o := range offsets {
		if len(topics) == 0 || topics[len(topics)-1].Topic != o.Topic {
			topics = append(topics, wire.KafkaPartitions{Topic: o.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, o.PartitionID)
	}
	return topics
}

// topicList writes partitions in the form of the flag --topic.
func topicList(offsets []wire.KafkaOffsetChange) string {
	var topics []string
	for _, t := range partitionsByTopic(offsets) {
		topics = append(topics, partitionsText(t))
	}
	return strings.Join(topics, ",")
}

// partitionsText writes TOPIC:0,1.
func partitionsText(t wire.KafkaPartitions) string {
	return t.Topic + ":" + strings.ReplaceAll(strings.Trim(fmt.Sprint(t.Partitions), "[]"), " ", ",")
}
