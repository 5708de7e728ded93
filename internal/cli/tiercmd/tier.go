package tiercmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// Cmd groups the commands about tiered storage.
type Cmd struct {
	Status tierStatusCmd `cmd:"" name:"status" help:"Show the object store, and the local and remote data of tiered topics."`
	Verify tierVerifyCmd `cmd:"" name:"verify" help:"Find missing and corrupt objects."`
	Claim  tierClaimCmd  `cmd:"" name:"claim" help:"Resume garbage collection after a copy of this cluster has used its object store."`

	Rebuild tierRebuildCmd `cmd:"" name:"rebuild" help:"Rebuild a lost cluster from its object store."`
}

// tierScope selects all tiered topics, those of a stream, or one topic.
type tierScope struct {
	Stream core.Ident `arg:"" optional:"" name:"stream" help:"Stream ID or name, or a Kafka topic name. Default: all streams."`
	Topic  core.Ident `arg:"" optional:"" name:"topic" help:"Topic ID or name. Default: all tiered topics."`
}

// topics returns the selected topics. Only a single topic comes with its partitions, and it need not be tiered.
func (s *tierScope) topics(inv *core.Invocation, conn *client.Client) ([]wire.TieredTopic, error) {
	if inv.ResolveScope(conn, &s.Stream, &s.Topic); s.Topic.Typed != "" {
		t, err := conn.TieredTopic(inv.Ctx, s.Stream.Name(), s.Topic.Name())
		if err != nil {
			return nil, err
		}
		return []wire.TieredTopic{*t}, nil
	}
	all, err := conn.TieredTopics(inv.Ctx)
	if err != nil || s.Stream.Typed == "" {
		return all, err
	}
	id, byID := s.Stream.Number()
	all = slices.DeleteFunc(all, func(t wire.TieredTopic) bool { return byID && t.StreamID != id || !byID && t.Stream != s.Stream.Typed })
	if len(all) == 0 { // the stream may not exist
		_, err = conn.Stream(inv.Ctx, s.Stream.Name())
	}
	return all, err
}

func tieredTopicName(t *wire.TieredTopic) string { return cmp.Or(t.KafkaName, t.Stream+"/"+t.Topic) }

// tierFailed is failed for the commands of tiered storage.
func tierFailed(err error, format string, args ...any) error {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		err = errors.New(refusal.Reason)
	} else if core.NoExtension(err) {
		err = errors.New("tiered storage needs Whippet 0.3 or later on every node")
	}
	return core.Failed(err, format, args...)
}

type tierClaimCmd struct {
	review.ConfirmFlag `embed:""`
	AllowEmpty         bool `name:"allow-empty" help:"Accept a location without any object of this cluster, because the store was lost."`
	DryRun             bool `name:"dry-run" help:"Only show how much garbage collection would delete."`
}

// Help says when a claim is safe.
func (*tierClaimCmd) Help() string {
	return "A cluster that was started from a copy of the data directories shares this cluster's objects, so both stop deleting. " +
		"Shut the copy down for good before you run this. Garbage collection then deletes the objects that this cluster does not list. " +
		"After a restore from volume snapshots, those are all later uploads.\n\n" +
		"It also replaces a deleted marker object. Check first that tiered.location is correct, and that its volume is mounted."
}

// Run removes the foreign claims.
func (c *tierClaimCmd) Run(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	count, err := conn.UnreferencedObjects(inv.Ctx)
	if err != nil {
		if err = tierFailed(err, "count the objects that will be deleted"); c.DryRun {
			return err
		}
		inv.Warn("%v", err)
	}
	view, effect := tierClaimView{Unreferenced: (*apijson.UnreferencedObjects)(count)}, describeUnreferenced(count)
	if c.DryRun {
		inv.Out.Done(view, "After a claim, %s", effect)
		return nil
	}
	if err := c.Confirm(inv, "After a claim, %s. Claim the object store?", effect); err != nil {
		return err
	}
	view.Removed, err = conn.ClaimObjectStore(inv.Ctx, client.ClaimOptions{AllowEmpty: c.AllowEmpty})
	if err != nil {
		return tierFailed(err, "claim the object store")
	}
	inv.Out.Done(view, "Claimed the object store (%s removed); %s", render.Plural(view.Removed, "foreign claim"), effect)
	return nil
}

type tierClaimView struct {
	apijson.StoreClaim
	Unreferenced *apijson.UnreferencedObjects `json:"unreferenced"` // null = unknown
}

func describeUnreferenced(count *wire.UnreferencedObjects) string {
	switch {
	case count == nil:
		return "garbage collection deletes an unknown number of objects that this cluster does not list"
	case count.Objects == 0:
		return "garbage collection has nothing to delete"
	}
	return fmt.Sprintf("garbage collection deletes up to %s (%s, in %s) that this cluster does not list",
		render.Plural(count.Objects, "object"), units.Size(count.Bytes), render.Plural(count.Partitions, "partition"))
}
