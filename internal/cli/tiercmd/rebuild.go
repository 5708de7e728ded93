package tiercmd

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

type tierRebuildCmd struct {
	Location string `arg:"" name:"location" help:"The lost cluster's tiered.location: a directory, or s3://BUCKET/PREFIX."`
	Cluster  string `arg:"" optional:"" name:"cluster" help:"The lost cluster's prefix, if the location has several."`

	DryRun       bool   `name:"dry-run" help:"Show what would be restored. Needs no running cluster."`
	BehindDamage bool   `name:"behind-damage" xor:"damage" help:"Restore the newest contiguous objects of a partition that lacks some."`
	BeforeDamage bool   `name:"before-damage" xor:"damage" help:"Restore the oldest contiguous objects instead."`
	Target       string `name:"target" placeholder:"LOCATION" help:"The new cluster's tiered.location, if it has another path here."`

	Sets       []uint64 `name:"set" placeholder:"SET" help:"Import these sets of partitions as one topic, without a recovery point."`
	Topic      string   `name:"topic" placeholder:"NAME" help:"With --set: the name of that topic."`
	Stream     string   `name:"stream" placeholder:"NAME" help:"With --set: its stream. Default: that of Kafka topics."`
	Partitions uint32   `name:"partitions" placeholder:"N" help:"With --set: its partition count. Default: up to the last with objects."`
}

// Help says what a rebuild needs.
func (*tierRebuildCmd) Help() string {
	return "Restores tiered topics, committed offsets, queues, users, ACLs and quotas into an empty cluster. " +
		"Records that were not uploaded are lost, and other topics are recreated empty. Stop all clients first.\n\n" +
		"The objects are copied with this machine's AWS credentials, and the source is only read. " +
		"If the lost cluster used encryption, pass its key with --encryption-key. If the command is interrupted, run it again."
}

func (c *tierRebuildCmd) checkFlags() error {
	switch {
	case len(c.Sets) == 0 && (c.Topic != "" || c.Stream != "" || c.Partitions != 0):
		return core.BadUsage("--topic, --stream and --partitions need --set")
	case len(c.Sets) > 0 && (!metadata.ValidKafkaName(c.Topic) || metadata.ReservedKafkaName(c.Topic)):
		return core.BadUsage("--set needs --topic with a name of letters, digits, '.', '_' and '-'")
	}
	return nil
}

// Run plans the rebuild, and executes it.
func (c *tierRebuildCmd) Run(inv *core.Invocation) error {
	key, err := core.EncryptionKey(inv.Globals.EncryptionKey)
	if err = cmp.Or(c.checkFlags(), err); err != nil {
		return err
	}
	var conn *client.Client
	target := new(wire.ImportTarget)
	if !c.DryRun {
		if conn, err = inv.Connect(); err != nil {
			return err
		}
		if target, err = backup.RebuildTarget(inv.Ctx, conn); err != nil {
			return rebuildFailed(err)
		}
	}
	lost, plan, err := c.plan(inv, key, target.Cluster)
	if err != nil {
		return rebuildFailed(err)
	}
	warnOfDamage(inv, plan)
	if err = plan.Check(); err == nil && !c.DryRun {
		err = c.execute(inv, conn, plan, cmp.Or(c.Target, target.Location))
	}
	if err == nil || errors.Is(err, backup.ErrNoRecoveryPoint) {
		viewRebuild(lost, plan, c.DryRun || err != nil).print(inv, err == nil)
	}
	return rebuildFailed(err)
}

func (c *tierRebuildCmd) plan(inv *core.Invocation, key []byte, target string) (cluster string, plan *backup.RebuildPlan, _ error) {
	store, err := backup.OpenObjectStore(c.Location)
	if err != nil {
		return "", nil, err
	}
	lost, err := backup.FindLostCluster(inv.Ctx, store, c.Cluster, target)
	if err != nil {
		return "", nil, err
	}
	onDamage := backup.RefuseDamage
	if c.BehindDamage {
		onDamage = backup.BehindDamage
	} else if c.BeforeDamage {
		onDamage = backup.BeforeDamage
	}
	if len(c.Sets) == 0 {
		plan, err = lost.PlanRebuild(inv.Ctx, key, onDamage)
	} else {
		topic := backup.TopicImport{Stream: cmp.Or(c.Stream, metadata.KafkaStream), Topic: c.Topic, Sets: c.Sets, Partitions: c.Partitions}
		plan, err = lost.PlanImport(inv.Ctx, topic, onDamage)
	}
	return lost.ID, plan, err
}

func (*tierRebuildCmd) execute(inv *core.Invocation, conn *client.Client, plan *backup.RebuildPlan, location string) error {
	store, err := backup.OpenObjectStore(location)
	if err != nil {
		return fmt.Errorf("%w: %w", backup.ErrTargetUnreachable, err)
	}
	var copied, total uint64
	for _, p := range plan.Partitions {
		total += p.Run.Bytes()
	}
	var mu sync.Mutex
	shownAt := time.Now()
	return backup.Rebuild(inv.Ctx, conn, plan, store, func(o tier.Object) {
		mu.Lock()
		defer mu.Unlock()
		if copied += uint64(o.Size); time.Since(shownAt) >= core.WatchEvery && !inv.Out.Quiet {
			shownAt = time.Now()
			_, _ = fmt.Fprintf(inv.Stderr, "Copied %s of %s\n", units.Size(copied), units.Size(total))
		}
	})
}

const importAdvice = "Import each set as a topic with --set SET --topic NAME."

// rebuildFailed adds the remedy to an error, if there is one.
func rebuildFailed(err error) error {
	var advice string
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*tier.PointKeyError)):
		advice = "Pass the lost cluster's encryption.key with --encryption-key. Nothing was changed."
	case errors.Is(err, backup.ErrDamaged):
		advice = "Nothing was changed. Put the objects back, or add --behind-damage to restore the newest contiguous records " +
			"of these partitions (--before-damage: the oldest)."
	case errors.Is(err, backup.ErrNoRecoveryPoint):
		advice = importAdvice
	case errors.Is(err, backup.ErrTargetUnreachable):
		advice = "Run the command again on a node, or name the store with --target."
	case errors.Is(err, wire.ErrUnauthorized):
		advice = "A rebuild requires the global permissions manage_users and manage_streams."
	default:
		return core.Failed(err, "rebuild")
	}
	return core.WithAdvice(core.Failed(err, "rebuild").Error(), advice)
}
