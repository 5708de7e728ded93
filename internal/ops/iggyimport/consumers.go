package iggyimport

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// copyConsumers copies the groups, and then all offsets.
func (r *run) copyConsumers(ctx context.Context, target *metadata.Catalog) error {
	states := map[*topic]consumerState{}
	for _, t := range r.inventory.topics {
		state, err := r.readConsumers(ctx, t)
		if err == nil {
			err = r.copyGroups(ctx, t, t.in(target), state)
		}
		if err != nil {
			return fmt.Errorf("target: groups of %v: %w", t, err)
		}
		for _, g := range t.groups {
			if there, exists := state.groups[g.Name]; !exists {
				r.plan.notes.add(Kept, t.groupItem(g.Name), "it was deleted on the target, or its ID was used there")
			} else if there.ID != g.ID {
				r.plan.notes.add(Adjusted, t.groupItem(g.Name), "its ID is %d instead of %d", there.ID, g.ID)
			}
		}
		state.pending, state.listed = t.in(target).ImportPending(), r.Supplement.Consumers
		for _, g := range t.in(target).Groups() {
			onSource := slices.ContainsFunc(t.groups, func(s wire.Group) bool { return s.Name == g.Name })
			if !onSource && state.used(state.groups[g.Name], len(t.partitions)) {
				r.plan.notes.add(Kept, t.groupItem(g.Name), "only the target has it: if it is unused, delete it, since it delays retention")
			}
		}
		states[t] = state
	}
	return r.eachPartition(ctx, r.inventory, func(ctx context.Context, _ *source.Reader, p *partition) error {
		c := r.copies[p.Partition]
		offsets, err := planOffsets(p, states[p.topic], &c.notes)
		if err == nil {
			err = c.checkUnread(offsets)
		}
		if err != nil {
			return err
		}
		return c.finish(ctx, offsets)
	})
}

func (r *run) readConsumers(ctx context.Context, t *topic) (consumerState, error) {
	stream, topic := client.ID(t.stream.ID), client.ID(t.ID)
	state := consumerState{groups: map[string]wire.Group{}, offsets: map[offsetKey]uint64{}}
	groups, err := r.target.ConsumerGroups(ctx, stream, topic)
	if err != nil {
		return state, err
	}
	for _, g := range groups {
		state.groups[g.Name] = g
	}
	lags, err := r.target.Lags(ctx, stream, topic)
	if err != nil {
		return state, err
	}
	external, err := r.target.ExternalGroupLags(ctx, stream, topic)
	for _, l := range append(lags, external...) {
		if l.Stored {
			state.offsets[offsetKey{l.PartitionID, l.Kind, l.ID}] = l.Offset
		}
	}
	return state, err
}

// copyGroups adds the new groups to state. The target numbers them consecutively, so a temporary group uses up each id in between.
func (r *run) copyGroups(ctx context.Context, t *topic, there *metadata.Topic, state consumerState) error {
	stream, topic := client.ID(t.stream.ID), client.ID(t.ID)
	remove, create := planGroups(t, there, state)
	for _, id := range remove {
		if err := r.target.DeleteConsumerGroup(ctx, stream, topic, client.ID(id)); err != nil {
			return err
		}
	}
	for next := there.NextGroupID(); len(create) > 0; {
		name, temporary := create[0].Name, next < create[0].ID
		if temporary {
			name = "import-" + rand.Text()
		}
		g, err := r.target.CreateConsumerGroup(ctx, stream, topic, name)
		if err != nil {
			return err
		}
		if next = g.ID + 1; !temporary {
			state.groups[name], create = g.Group, create[1:]
		} else if err := r.target.DeleteConsumerGroup(ctx, stream, topic, client.ID(g.ID)); err != nil {
			return err
		}
	}
	return nil
}
