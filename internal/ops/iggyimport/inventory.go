package iggyimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/wire"
)

// inventory is the source's content, without the excluded items. Every list is sorted by id.
type inventory struct {
	streams    []source.Stream
	topics     []*topic
	partitions []*partition
	users      []wire.UserDetails
	excluded   map[string]bool // by item name: whether the source has it
	notes      notes
}

type topic struct {
	wire.Topic
	stream     source.Stream
	groups     []wire.Group
	partitions []*partition
	// groupConsumers can have offsets: each group, and since protocol 0.12 the external group of its name.
	groupConsumers []wire.Consumer
	// ignoresLimits is set if a Whippet source does not enforce the topic's limits, for a reason that the import does not copy.
	ignoresLimits bool
}

type partition struct {
	source.Partition
	topic      *topic
	listed     wire.Partition
	first, end uint64 // the offset of the oldest message, and that after the newest
	offsets    []offset
}

// offset is a committed offset. A group is identified by its name.
type offset struct {
	consumer wire.Consumer
	value    uint64
}

// Items have the same name in notes, errors and exclusions.

func streamItem(name string) string { return "stream " + strconv.Quote(name) }
func topicItem(path string) string  { return "topic " + strconv.Quote(path) }
func userItem(name string) string   { return "user " + strconv.Quote(name) }

func consumerItem(c wire.Consumer) string {
	kind := [...]string{wire.ConsumerSingle: "consumer", wire.ConsumerGroup: "group", wire.ConsumerExternalGroup: "external group"}[c.Kind]
	if id, numeric := c.ID.Number(); numeric {
		return fmt.Sprint(kind, " ", id)
	}
	return fmt.Sprintf("%s %q", kind, c.ID)
}

func (t *topic) String() string               { return topicItem(t.stream.Name + "/" + t.Name) }
func (t *topic) groupItem(name string) string { return fmt.Sprintf("group %q of %v", name, t) }
func (p *partition) String() string           { return fmt.Sprintf("partition %d of %v", p.ID, p.topic) }

func newInventory(e Exclusions) *inventory {
	inv := &inventory{excluded: map[string]bool{}}
	for _, name := range e.Streams {
		inv.excluded[streamItem(name)] = false
	}
	for _, path := range e.Topics {
		inv.excluded[topicItem(path)] = false
	}
	for _, name := range e.Users {
		inv.excluded[userItem(name)] = false
	}
	return inv
}

// skip reports whether an item of the source is excluded, and records that.
func (inv *inventory) skip(item string) bool {
	_, excluded := inv.excluded[item]
	if excluded {
		inv.excluded[item] = true
		inv.notes.add(Excluded, item, "")
	}
	return excluded
}

func (r *run) takeInventory(ctx context.Context) (*inventory, error) {
	inv := newInventory(r.Exclude)
	err := inv.readStreams(ctx, r.readers[0])
	if err == nil {
		err = inv.readUsers(ctx, r.readers[0])
	}
	if err == nil {
		err = r.eachPartition(ctx, inv, func(ctx context.Context, from *source.Reader, p *partition) error {
			return p.read(ctx, from, r.Supplement.Consumers)
		})
	}
	if errors.Is(err, wire.ErrUnauthorized) {
		err = fmt.Errorf("its user needs the global permissions read_streams, read_topics, poll_messages and read_users: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	for _, item := range slices.Sorted(maps.Keys(inv.excluded)) {
		if !inv.excluded[item] {
			return nil, fmt.Errorf("the excluded %s is not among the source's items", item)
		}
	}
	return inv, nil
}

func (inv *inventory) readStreams(ctx context.Context, from *source.Reader) error {
	streams, err := from.Streams(ctx)
	if err != nil {
		return fmt.Errorf("list the streams: %w", err)
	}
	slices.SortFunc(streams, func(a, b source.Stream) int { return cmp.Compare(a.ID, b.ID) })
	for _, s := range streams {
		if inv.skip(streamItem(s.Name)) {
			continue
		}
		inv.streams = append(inv.streams, s)
		topics, err := from.Topics(ctx, s.ID)
		if err != nil {
			return fmt.Errorf("%s: %w", streamItem(s.Name), err)
		}
		slices.SortFunc(topics, func(a, b wire.Topic) int { return cmp.Compare(a.ID, b.ID) })
		for _, listed := range topics {
			t := &topic{Topic: listed, stream: s}
			if inv.skip(t.String()) {
				continue
			}
			if err := t.read(ctx, from); err != nil {
				return fmt.Errorf("%v: %w", t, err)
			}
			inv.topics, inv.partitions = append(inv.topics, t), append(inv.partitions, t.partitions...)
		}
	}
	return nil
}

func (t *topic) read(ctx context.Context, from *source.Reader) error {
	details, err := from.Topic(ctx, t.stream.ID, t.ID)
	if err != nil {
		return err
	}
	slices.SortFunc(details.Partitions, func(a, b wire.Partition) int { return cmp.Compare(a.ID, b.ID) })
	for i, p := range details.Partitions {
		if p.ID != uint32(i) {
			return fmt.Errorf("partition %d is not listed", i)
		}
		id := source.Partition{Stream: t.stream.ID, Topic: t.ID, ID: p.ID}
		t.partitions = append(t.partitions, &partition{Partition: id, topic: t, listed: p})
	}
	t.groups, err = from.Groups(ctx, t.stream.ID, t.ID)
	slices.SortFunc(t.groups, func(a, b wire.Group) int { return cmp.Compare(a.ID, b.ID) })
	for _, g := range t.groups {
		t.groupConsumers = append(t.groupConsumers, wire.GroupConsumer(wire.Name(g.Name)))
		if from.Protocol012() {
			t.groupConsumers = append(t.groupConsumers, wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.Name(g.Name)})
		}
	}
	return err
}

// read reads the offsets before the bounds, so that a running consumer does not appear to be beyond the end.
func (p *partition) read(ctx context.Context, from *source.Reader, standalone []wire.Consumer) error {
	for _, c := range slices.Concat(standalone, p.topic.groupConsumers) {
		value, stored, err := from.Offset(ctx, p.Partition, c)
		if err != nil {
			return fmt.Errorf("offset of %s: %w", consumerItem(c), err)
		} else if stored {
			p.offsets = append(p.offsets, offset{c, value})
		}
	}
	polled, err := from.Poll(ctx, p.Partition, 0, 1)
	if err != nil {
		return err
	}
	oldest, found := polled.First()
	p.end = max(polled.Last, p.listed.CurrentOffset, oldest.Offset) + 1
	switch {
	case found:
		p.first = oldest.Offset
	case p.listed.MessagesCount > 0: // they are unreadable, which the copy reports
		p.first = p.end - min(p.end, p.listed.MessagesCount)
	case p.end > 1: // all have expired
		p.first = p.end
	default:
		p.end = 0
	}
	return nil
}

func (inv *inventory) readUsers(ctx context.Context, from *source.Reader) error {
	users, err := from.Users(ctx)
	if err != nil {
		return fmt.Errorf("list the users: %w", err)
	}
	slices.SortFunc(users, func(a, b wire.User) int { return cmp.Compare(a.ID, b.ID) })
	for _, listed := range users {
		if inv.skip(userItem(listed.Username)) {
			continue
		}
		u, err := from.User(ctx, listed.ID)
		if err != nil {
			return fmt.Errorf("%s: %w", userItem(listed.Username), err)
		}
		inv.users = append(inv.users, u)
	}
	return nil
}

// changedItem names an item that differs in a later inventory, or returns "". Retention is not a change.
func (inv *inventory) changedItem(later *inventory) string {
	before, after := inv.states(), later.states()
	for _, item := range slices.Concat(slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after))) {
		if before[item] != after[item] {
			return item
		}
	}
	return ""
}

// states appends to its entries, since names with a slash can give two topics one item name.
func (inv *inventory) states() map[string]string {
	states := map[string]string{}
	for _, s := range inv.streams {
		states[streamItem(s.Name)] += fmt.Sprintln(s.ID, s.CreatedAt)
	}
	for _, t := range inv.topics {
		states[t.String()] += fmt.Sprintln(t.ID, t.CreatedAt, t.MessageExpiry, t.MaxTopicSize, t.Options.Append(nil))
		for _, g := range t.groups {
			states[t.groupItem(g.Name)] += fmt.Sprintln(g.ID)
		}
	}
	for _, p := range inv.partitions {
		states[p.String()] += fmt.Sprintln(p.listed.CreatedAt, p.end)
		for _, o := range p.offsets {
			states[p.offsetItem(o)] += fmt.Sprintln(o.value)
		}
	}
	for _, u := range inv.users {
		states[userItem(u.Username)] += string(u.Append(nil))
	}
	return states
}

func (p *partition) offsetItem(o offset) string {
	return fmt.Sprintf("the offset of %s in %v", consumerItem(o.consumer), p)
}
