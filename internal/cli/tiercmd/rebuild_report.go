package tiercmd

import (
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/ops/backup"
)

// rebuildView is the document of a rebuild. Times are in µs.
type rebuildView struct {
	Cluster       string                    `json:"cluster"`
	DryRun        bool                      `json:"dry_run"`
	RecoveryPoint uint64                    `json:"recovery_point_at,omitempty"`
	Credentials   bool                      `json:"credentials"`
	Locked        []string                  `json:"users_without_password,omitempty"`
	Partitions    []rebuiltPartition        `json:"partitions"`
	Untiered      []string                  `json:"empty_topics,omitempty"`
	Unnamed       []backup.UnnamedPartition `json:"unnamed_partitions,omitempty"`
}

type rebuiltPartition struct {
	Topic       string   `json:"topic"`
	Partition   uint32   `json:"partition_id"`
	Start       uint64   `json:"start"`
	End         uint64   `json:"end"`
	Lost        uint64   `json:"lost_after_end"` // at least
	Size        uint64   `json:"size"`
	LastTime    uint64   `json:"last_record_at,omitempty"`
	OffsetsTime uint64   `json:"offsets_at,omitempty"`
	Damage      []string `json:"damage,omitempty"`
}

func viewRebuild(cluster string, plan *backup.RebuildPlan, dryRun bool) *rebuildView {
	v := &rebuildView{Cluster: cluster, DryRun: dryRun, Partitions: []rebuiltPartition{}, Untiered: plan.Untiered, Unnamed: plan.Unnamed}
	if point := plan.Point; point != nil {
		v.RecoveryPoint, v.Credentials, v.Locked = point.Time, point.Credentials, point.Locked
	}
	for _, p := range plan.Partitions {
		row := rebuiltPartition{
			Topic: p.Topic, Partition: p.ID, Start: p.Run.Start, End: p.Run.End(), Lost: p.Next - p.Run.End(), Size: p.Run.Bytes(),
			LastTime: p.Run.LastTime(), OffsetsTime: p.OffsetsTime,
		}
		for _, gap := range p.Gaps {
			row.Damage = append(row.Damage, gap.String())
		}
		v.Partitions = append(v.Partitions, row)
	}
	return v
}

func warnOfDamage(inv *core.Invocation, plan *backup.RebuildPlan) {
	for _, err := range plan.DamagedPoints {
		inv.Warn("skipped the recovery point %v; an older one may restore access that was revoked", err)
	}
	for _, p := range plan.Partitions {
		for _, gap := range p.Gaps {
			inv.Warn("partition %d of topic %s lacks %v", p.ID, p.Topic, gap)
		}
	}
}

func rebuildTime(inv *core.Invocation, at uint64) string {
	if at == 0 {
		return "-"
	}
	return inv.Times.UTC(at)
}

// print shows only the unnamed partitions unless the plan was feasible.
func (v *rebuildView) print(inv *core.Invocation, feasible bool) {
	if inv.Out.JSON {
		inv.Out.Document(v)
		return
	}
	if feasible {
		v.printPartitions(inv)
		v.printNotes(inv)
	}
	sheet := output.Sheet{Header: []string{"Set", "Partition", "Start", "End", "Size", "Last Record" + inv.Times.UTCLabel}}
	for _, p := range v.Unnamed {
		sheet.Rows = append(sheet.Rows, []string{
			fmt.Sprint(p.Set), fmt.Sprint(p.Partition), fmt.Sprint(p.Start), fmt.Sprint(p.End), units.Size(p.Size), rebuildTime(inv, p.LastTime),
		})
	}
	if len(sheet.Rows) > 0 {
		inv.Out.Sheet(sheet)
	}
}

func (v *rebuildView) printPartitions(inv *core.Invocation) {
	zone := inv.Times.UTCLabel
	sheet := output.Sheet{
		Header: []string{"Topic", "Partition", "Start", "End", "Known Lost", "Size", "Last Record" + zone, "Offsets As Of" + zone},
		None:   "The cluster had no tiered topics",
	}
	var size uint64
	for _, p := range v.Partitions {
		size += p.Size
		sheet.Rows = append(sheet.Rows, []string{
			p.Topic, fmt.Sprint(p.Partition), fmt.Sprint(p.Start), fmt.Sprint(p.End), fmt.Sprint(p.Lost), units.Size(p.Size),
			rebuildTime(inv, p.LastTime), rebuildTime(inv, p.OffsetsTime),
		})
	}
	inv.Out.Sheet(sheet)
	verb := "Rebuilt"
	if v.DryRun {
		verb = "Would rebuild"
	}
	inv.Out.Line("%s %s (%s) of cluster %s. Records from each partition's end on are lost.",
		verb, render.Plural(uint64(len(v.Partitions)), "partition"), units.Size(size), v.Cluster)
}

func (v *rebuildView) printNotes(inv *core.Invocation) {
	if v.RecoveryPoint == 0 {
		inv.Out.Line("The topic has default settings, unlimited retention and no committed offsets.")
		return
	}
	inv.Out.Line("Topics, users and ACLs are as of %s%s.", inv.Times.UTC(v.RecoveryPoint), inv.Times.UTCLabel)
	if len(v.Untiered) > 0 {
		inv.Out.Line("Not tiered, and so empty: %s", strings.Join(v.Untiered, ", "))
	}
	if !v.Credentials {
		inv.Out.Line("The recovery point has no passwords or access tokens.")
	}
	if len(v.Locked) > 0 {
		inv.Out.Line(`These users need a new password ("whippet user password --reset NAME"): %s`, output.Escape(strings.Join(v.Locked, ", ")))
	}
	if len(v.Unnamed) > 0 {
		inv.Out.Line("These partitions are newer than the recovery point. %s", importAdvice)
	}
}
