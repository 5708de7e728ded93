package iggyimport

import (
	"context"
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// checkRetention asks for consent if enabling the limits would delete copied messages. Under the same limits Iggy keeps more: it never
// deletes an active segment. The offsets must have been copied, since they protect unread messages.
func (r *run) checkRetention(ctx context.Context, target *metadata.Catalog) error {
	var losses strings.Builder
	for _, t := range r.inventory.topics {
		if loss := r.previewLimits(ctx, t, t.in(target)); loss != "" {
			fmt.Fprintf(&losses, "  %v: %s\n", t, loss)
			r.plan.notes.add(Adjusted, t.String(), "%s", loss)
		}
	}
	if losses.Len() == 0 || r.AllowDeletion {
		return nil
	}
	return fmt.Errorf("the import is not finished, because Whippet applies message_expiry and max_topic_size more strictly than Iggy:\n%s"+
		"Raise these limits on the source, or add --allow-deletion, under which copied offsets still delay retention "+
		"(list standalone consumers in --supplement). Then repeat the final pass", losses.String())
}

// noteRetention announces a refusal by checkRetention before the applications are stopped. It sees only messages that have been copied.
func (r *run) noteRetention(ctx context.Context) error {
	target, err := r.readCatalog(ctx)
	if err != nil {
		return err
	}
	for _, t := range r.inventory.topics {
		if there := t.in(target); there != nil {
			if loss := r.previewLimits(ctx, t, there); loss != "" {
				r.plan.notes.add(Warning, t.String(), "the final pass may need higher limits on the source, or --allow-deletion: %s", loss)
			}
		}
	}
	return nil
}

// previewLimits describes what a topic's limits would delete from its copy, or returns "".
func (r *run) previewLimits(ctx context.Context, t *topic, there *metadata.Topic) string {
	limits := t.finishedCopy(there).Config
	if !there.ImportPending() || limits.MessageExpiry == wire.Never && limits.MaxTopicSize == wire.Unlimited {
		return ""
	}
	got, err := r.target.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{
		Name: there.Kafka.Name, DryRun: true, Preview: &wire.Preview{}, Options: wire.Options{
			{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(limits.MaxTopicSize)},
			{Key: wire.OptMessageExpiry, Value: wire.Uint64Value(limits.MessageExpiry)},
		},
	})
	const unknown = "the target cannot tell what retention deletes"
	if err != nil {
		return fmt.Sprintf("%s: %v", unknown, err)
	}
	d := got.Deletion
	if d == nil || d.Unknown > 0 {
		return unknown + ": a partition is unavailable, or a node is older than 0.5.0"
	} else if d.Records+d.Later == 0 && d.Emptied == 0 {
		return ""
	}
	var served uint64
	for _, p := range t.partitions {
		served += p.end - p.first
	}
	// The source may have deleted the same messages. With several partitions, the surplus of one could hide a loss in another.
	if len(t.partitions) == 1 && d.Stored >= d.Records+d.Later+served {
		return ""
	}
	loss := fmt.Sprintf("retention deletes %d of %d copied messages, %d of them at once (the source still has %d)",
		d.Records+d.Later, d.Stored, d.Records, served)
	if d.Emptied > 0 {
		loss += fmt.Sprintf(", and will empty %d of %d partitions", d.Emptied, len(t.partitions))
	}
	return loss
}

// checkUnread asks for consent if a consumer's offset arrives after retention has deleted unread messages that the source still has.
func (c *partitionCopy) checkUnread(offsets []wire.RestoredOffset) error {
	lowest := c.start
	for _, o := range offsets {
		if o.Kind != wire.ConsumerExternalGroup {
			lowest = min(lowest, max(o.Offset+1, c.source.first))
		}
	}
	if lowest == c.start {
		return nil
	}
	loss := fmt.Sprintf("a consumer has not read offsets %d to %d, which only the source still has", lowest, c.start-1)
	if !c.run.AllowDeletion {
		return fmt.Errorf("%s: let it read them there, or add --allow-deletion", loss)
	}
	c.notes.add(Adjusted, c.source.String(), "%s", loss)
	return nil
}
