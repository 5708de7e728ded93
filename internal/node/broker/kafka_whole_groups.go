package broker

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// describeKafkaGroups answers 9037.
func describeKafkaGroups(c *Conn, bound *binding, q *wire.DescribeKafkaGroups) (wire.Reply, error) {
	switch cat := c.b.cfg.Metadata.Catalog(); {
	case cat.Coordinators() != nil && !cat.Supports(metadata.WholeKafkaGroups):
		return nil, wire.ErrFeatureUnavailable
	case q.Name == "":
		return c.b.listKafkaGroups(c.ctx, c.subject(bound.user)), nil
	}
	g, err := c.b.kafkaGroup(c.ctx, c.subject(bound.user), q.Name)
	if err != nil {
		c.observeRefusal(bound.user, err, groupOperation(q), groupResource(q.Name))
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, store.ReadWait)
	defer cancel()
	c.b.cfg.Router.MeasureKafkaOffsets(ctx, g.Offsets)
	g.Lag = totalLag(g.Offsets)
	return &wire.KafkaGroups{Groups: []wire.KafkaGroupDetails{g}}, nil
}

func totalLag(offsets []wire.KafkaGroupOffset) (total int64) {
	for i := range offsets {
		lag := offsets[i].Lag()
		if lag == wire.UnknownOffset {
			return lag
		}
		total += lag
	}
	return total
}

// askCoordinator has a group's coordinator run a command, and decodes its reply.
func (b *Broker) askCoordinator(ctx context.Context, who metadata.Subject, group string, q wire.Request, reply wire.Reply) error {
	cat := b.cfg.Metadata.Catalog()
	coordinators := cat.Coordinators()
	switch {
	case !cat.Authorize(who, metadata.Action{Operation: groupOperation(q)}, metadata.GroupResource(group)).Allowed():
		return wire.ErrUnauthorized // the coordinator's node may not have applied the deny
	case coordinators == nil:
		return wire.ErrConsumerGroupNameNotFound
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	if _, err := b.FindCoordinator(ctx, group); err != nil {
		return err
	}
	payload, code := b.cfg.Router.Coordinator(coordinators[metadata.CoordinatorOf(group)]).RunGroupCommand(ctx, who, q)
	if code != 0 {
		return code
	}
	return reply.Decode(payload)
}

// kafkaGroup returns what the coordinator knows of a group.
func (b *Broker) kafkaGroup(ctx context.Context, who metadata.Subject, name string) (none wire.KafkaGroupDetails, _ error) {
	if name == "" {
		return none, wire.ErrInvalidConsumerGroupName
	}
	var found wire.KafkaGroups
	if err := b.askCoordinator(ctx, who, name, &wire.DescribeKafkaGroups{Name: name}, &found); err != nil || len(found.Groups) != 1 {
		return none, cmp.Or[error](err, wire.ErrInvalidCommand)
	}
	return found.Groups[0], nil
}

// listKafkaGroups summarizes the groups of all coordinators. It reads no log.
func (b *Broker) listKafkaGroups(ctx context.Context, who metadata.Subject) *wire.KafkaGroups {
	coordinators := b.cfg.Metadata.Catalog().Coordinators()
	lists := make([]wire.KafkaGroups, len(coordinators))
	asking, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	var wg sync.WaitGroup
	for i, mp := range coordinators {
		wg.Go(func() {
			payload, code := b.cfg.Router.Coordinator(mp).RunGroupCommand(asking, who, &wire.DescribeKafkaGroups{})
			if code != 0 || lists[i].Decode(payload) != nil {
				lists[i] = wire.KafkaGroups{Incomplete: true}
			}
		})
	}
	wg.Wait()
	all := new(wire.KafkaGroups)
	for _, l := range lists {
		all.Groups, all.Incomplete = append(all.Groups, l.Groups...), all.Incomplete || l.Incomplete
	}
	slices.SortFunc(all.Groups, func(a, b wire.KafkaGroupDetails) int { return cmp.Compare(a.Name, b.Name) })
	b.sumKafkaLags(ctx, all.Groups)
	return all
}

// sumKafkaLags replaces the offsets of each group with their total lag, according to the partitions' statistics.
func (b *Broker) sumKafkaLags(ctx context.Context, groups []wire.KafkaGroupDetails) {
	cat, topics := b.cfg.Metadata.Catalog(), map[string]*metadata.Topic{}
	for i := range groups {
		for _, name := range groups[i].Topics {
			if t := cat.KafkaTopic(name); t != nil {
				topics[name] = t
			}
		}
	}
	b.refreshStats(ctx, maps.Values(topics))
	for i := range groups {
		g := &groups[i]
		for k := range g.Offsets {
			o := &g.Offsets[k]
			t := topics[o.Topic]
			if t == nil || int64(o.PartitionID) >= int64(len(t.Partitions)) {
				continue
			}
			part := b.partition(t, t.Partitions[o.PartitionID])
			if st, err := part.Stats(); err == nil && part.Leader().Leader != 0 {
				o.Start, o.End = int64(st.FirstOffset), int64(store.LagEnd(st.Stats, uint64(max(o.Committed, 0))))
			}
		}
		g.Lag, g.Offsets = totalLag(g.Offsets), nil
	}
}

// changeKafkaGroup answers 9038 and 9039.
func changeKafkaGroup(c *Conn, bound *binding, q wire.Request) (wire.Reply, error) {
	b, change := c.b, new(wire.KafkaGroupChange)
	if !b.cfg.Metadata.Catalog().Supports(metadata.WholeKafkaGroups) {
		return nil, wire.ErrFeatureUnavailable
	}
	var group string
	var dryRun bool
	var err error
	switch q := q.(type) {
	case *wire.SeekKafkaGroup:
		group, dryRun = q.Name, q.DryRun
		change, err = b.seekKafkaGroup(c.pinnedContext(bound), c.subject(bound.user), q)
	case *wire.RemoveKafkaGroup:
		group = q.Name
		if err = checkRemoval(q); err == nil {
			err = cmp.Or(b.askCoordinator(c.pinnedContext(bound), c.subject(bound.user), group, q, change), change.Err())
		}
	}
	c.observeRefusal(bound.user, wire.StatusOf(err), groupOperation(q), groupResource(group))
	if refusal, ok := errors.AsType[*wire.Refusal](store.ExplainGroupError(err, group)); ok {
		return &wire.KafkaGroupChange{Status: refusal.Code, Reason: refusal.Reason}, nil
	} else if err != nil {
		return nil, err
	}
	if !dryRun {
		b.cfg.Logger.Info("Kafka group changed", "command", q.Code(), "user", b.userName(bound.user), "group", group,
			"partitions", len(change.Offsets))
		c.audit.admin(bound.user, q.Code().String(), metadata.GroupResource(group), "partitions", len(change.Offsets))
	}
	return change, nil
}

func checkRemoval(q *wire.RemoveKafkaGroup) error {
	if len(q.Topics) > 0 && !q.OffsetsOnly {
		return command.Refusef(wire.ErrInvalidCommand, "the deletion of a whole group takes no topics")
	}
	return checkRepeats(q.Topics)
}

// checkRepeats bounds the work of a request by the number of partitions that exist.
func checkRepeats(topics []wire.KafkaPartitions) error {
	seen := map[string]bool{}
	for _, t := range topics {
		if seen[t.Topic] {
			return command.Refusef(wire.ErrInvalidCommand, "topic %.255q is named twice", t.Topic)
		}
		seen[t.Topic] = true
	}
	return nil
}
