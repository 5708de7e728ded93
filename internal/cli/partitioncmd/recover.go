package partitioncmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// mostRangesShown keeps a line readable; --json has all.
const mostRangesShown = 5

type partitionRecoverCmd struct {
	core.TopicArgs     `embed:""`
	Partition          uint32 `arg:"" name:"partition" help:"Partition ID."`
	DryRun             bool   `name:"dry-run" help:"Show the copies and what would be lost, and change nothing."`
	From               string `name:"from" xor:"source" placeholder:"NODE" help:"Use the copy on this node instead of the best one."`
	FromObjects        bool   `name:"from-objects" xor:"source" help:"Use the objects of a tiered partition instead of the best copy."`
	ResumeAt           uint64 `name:"resume-at" placeholder:"OFFSET" help:"Offset of the first new record. Default: far beyond any lost one."`
	Force              bool   `name:"force" help:"Recover despite warnings, such as an unreachable node that may have a better copy."`
	review.ConfirmFlag `embed:""`
	core.WaitFlags     `embed:""`
}

type offsetRangeView struct {
	First uint64 `json:"first_offset"`
	Next  uint64 `json:"next_offset"`
}

type partitionCopyView struct {
	Source  string `json:"source"`
	Problem string `json:"problem,omitempty"`
	offsetRangeView
	Lost        []offsetRangeView `json:"lost"`
	Entries     uint64            `json:"entries"`
	LostEntries uint64            `json:"lost_entries"`
	StateLost   bool              `json:"state_lost"`
	Current     bool              `json:"current"`
}

type recoveryView struct {
	Stream    string              `json:"stream"`
	Topic     string              `json:"topic"`
	Partition uint32              `json:"partition_id"`
	State     string              `json:"state"` // planned, started or finished
	Source    string              `json:"source"`
	ResumeAt  uint64              `json:"resume_offset"`
	Copies    []partitionCopyView `json:"copies"`
	Warnings  []string            `json:"warnings,omitempty"`
}

// Run shows the plan, and then executes it unless the chosen copy has shrunk.
func (c *partitionRecoverCmd) Run(inv *core.Invocation) error {
	if err := c.Check(); err != nil {
		return err
	}
	inv.Out.Executing("recover partition %d of %s", c.Partition, c.TopicArgs)
	conn, err := inv.Connect()
	if err == nil {
		err = inv.PinArguments()
	}
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%s/%d", c.Path(), c.Partition)
	o := client.RecoverOptions{From: c.From, ResumeAt: c.ResumeAt, Force: c.Force, DryRun: true}
	if c.FromObjects {
		o.From = wire.ObjectsSource
	}
	plan, err := conn.RecoverPartition(inv.Ctx, c.Stream.Name(), c.Topic.Name(), c.Partition, o)
	if err != nil {
		return recoveryFailed(err, name)
	}
	if c.show(inv, plan); c.DryRun {
		inv.Out.Done(c.view(plan, "planned"), "Dry run: nothing was changed.")
		return nil
	}
	if len(plan.Warnings) > 0 && !c.Force {
		return recoveryFailed(fmt.Errorf("%w: resolve the warnings, or use --force", client.ErrRefused), name)
	}
	if err := c.Confirm(inv, "Recover %s?", name); err != nil {
		return err
	}
	o.From, o.MinKept, o.DryRun = plan.Source, chosenCopy(plan).Kept(), false
	if plan, err = conn.RecoverPartition(inv.Ctx, c.Stream.Name(), c.Topic.Name(), c.Partition, o); err != nil {
		return recoveryFailed(err, name)
	}
	if c.NoWait {
		inv.Out.Done(c.view(plan, "started"), `Started to recover %s. "whippet cluster moves" lists it until it has a leader.`, name)
		return nil
	}
	if err := c.Await(inv, "The recovery continues; the node's log has any error", func(ctx context.Context) (string, error) {
		all, err := conn.Placement(ctx)
		if err != nil || !slices.ContainsFunc(all.Moves, c.isRecovery) {
			return "", err
		}
		return "Rebuilding the log of " + name, nil
	}); err != nil {
		return recoveryFailed(err, name)
	}
	inv.Out.Done(c.view(plan, "finished"), "Recovered %s. Any further replicas are copied in the background.", name)
	return nil
}

func recoveryFailed(err error, name string) error {
	if core.NoExtension(err) {
		err = fmt.Errorf("the server does not support this; it requires Whippet 0.4 and a TCP, QUIC or WebSocket connection (%w)", err)
	}
	return core.Failed(err, "recover %s", name)
}

func (c *partitionRecoverCmd) isCoordinator() bool {
	return c.Stream.Typed == metadata.KafkaStream && c.Topic.Typed == controller.OffsetsTopic
}

func (c *partitionRecoverCmd) isRecovery(m wire.Move) bool {
	ours := (&partitionMoveCmd{TopicArgs: c.TopicArgs}).matches(&m) || c.isCoordinator() && m.Kind == "coordinator"
	return ours && m.Partition == c.Partition && m.Step == wire.StepRecover
}

// chosenCopy returns an empty one if there is none.
func chosenCopy(plan *wire.PartitionRecovery) *wire.PartitionCopy {
	if i := slices.IndexFunc(plan.Copies, func(c wire.PartitionCopy) bool { return c.Source == plan.Source }); i >= 0 {
		return &plan.Copies[i]
	}
	return new(wire.PartitionCopy)
}

func (c *partitionRecoverCmd) show(inv *core.Invocation, plan *wire.PartitionRecovery) {
	for i := range plan.Copies {
		inv.Out.Line("Copy on %s: %s", plan.Copies[i].Source, c.describe(&plan.Copies[i]))
	}
	chosen := chosenCopy(plan)
	if plan.Source != "" {
		inv.Out.Line("Kept: the copy on %s", plan.Source)
	}
	inv.Out.Line("Lost: %s", c.losses(chosen))
	if !c.isCoordinator() {
		inv.Out.Line(inv.Out.Terms("New messages start at or after offset %d"), plan.ResumeAt)
	}
	for _, warning := range plan.Warnings {
		inv.Warn("%s", warning)
	}
}

func (c *partitionRecoverCmd) describe(found *wire.PartitionCopy) string {
	switch {
	case found.Problem != "":
		return "unknown (" + found.Problem + ")"
	case c.isCoordinator() && found.Entries > 0:
		return fmt.Sprintf("%d of %d log entries", found.Entries-found.LostEntries, found.Entries)
	case found.Kept() == 0:
		return "empty"
	case len(found.Lost) > 0:
		return fmt.Sprintf("offsets %d to %d, except %s", found.First, found.Next-1, lostRanges(found.Lost))
	}
	return fmt.Sprintf("offsets %d to %d", found.First, found.Next-1)
}

func (c *partitionRecoverCmd) losses(chosen *wire.PartitionCopy) string {
	if chosen.Source == "" {
		return "everything"
	}
	var lost []string
	if len(chosen.Lost) > 0 {
		lost = append(lost, "offsets "+lostRanges(chosen.Lost))
	}
	if chosen.LostEntries > 0 {
		lost = append(lost, render.Plural(chosen.LostEntries, "corrupt or missing log record"))
	}
	switch {
	case chosen.Current:
	case c.isCoordinator():
		lost = append(lost, "any later offset commits and transactions")
	default:
		lost = append(lost, fmt.Sprintf("any messages from offset %d on", chosen.Next))
	}
	switch {
	case chosen.StateLost && c.isCoordinator():
		lost = append(lost, "the offsets and transactions from before this log")
	case chosen.StateLost:
		lost = append(lost, "the stored offsets of Iggy consumers, and the progress of queues")
	case len(lost) == 0:
		return "nothing"
	}
	return strings.Join(lost, "; ")
}

func lostRanges(lost []wire.LostOffsets) string {
	var ranges []string
	for _, l := range lost[:min(len(lost), mostRangesShown)] {
		ranges = append(ranges, fmt.Sprintf("%d to %d", l.First, l.Next-1))
	}
	if more := len(lost) - len(ranges); more > 0 {
		ranges = append(ranges, fmt.Sprintf("and %d more ranges", more))
	}
	return strings.Join(ranges, ", ")
}

func (c *partitionRecoverCmd) view(plan *wire.PartitionRecovery, state string) recoveryView {
	v := recoveryView{c.Stream.String(), c.Topic.String(), c.Partition, state, plan.Source, plan.ResumeAt, nil, plan.Warnings}
	for _, found := range plan.Copies {
		lost := make([]offsetRangeView, len(found.Lost))
		for i, l := range found.Lost {
			lost[i] = offsetRangeView(l)
		}
		v.Copies = append(v.Copies, partitionCopyView{
			found.Source, found.Problem, offsetRangeView{found.First, found.Next}, lost, found.Entries, found.LostEntries, found.StateLost,
			found.Current,
		})
	}
	return v
}
