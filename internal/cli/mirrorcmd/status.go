package mirrorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type mirrorListCmd struct {
	core.ListMode `embed:""`
}

// Run lists the mirrors.
func (c *mirrorListCmd) Run(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	mirrors, err := conn.Mirrors(inv.Ctx)
	if err != nil {
		return core.Failed(explainMirrorError(err), "list the mirrors")
	}
	sheet := output.Sheet{
		Header: []string{"Name", "Source", "Topics", "Lag", "Lag time", "Problems"}, Doc: apijson.MirrorsOf(mirrors), List: c.List(),
	}
	if inv.Out.Terse {
		sheet.None = `No mirrors. Create one with "whippet mirror create".`
	}
	for _, m := range mirrors {
		offsets, millis := mirrorLag(m.Topics)
		sheet.Rows = append(sheet.Rows, []string{
			m.Settings.Name, strings.Join(m.Settings.Bootstrap, ","), mirrorStateText(&m), render.OffsetText(offsets, "unknown"),
			render.MillisText(millis),
			fmt.Sprint(len(mirrorProblems(&m))),
		})
	}
	inv.Out.Sheet(sheet)
	return nil
}

type mirrorStatusCmd struct {
	mirrorArg       `embed:""`
	mirrorWaitFlags `embed:""`
	Partitions      bool `name:"partitions" help:"Also list the end offsets of each partition."`
}

// Help explains --wait.
func (*mirrorStatusCmd) Help() string {
	return "--wait waits until every topic has the records that the source had when the command started, " +
		"and the offsets of its groups have been copied. It fails if a topic is stopped or cannot be copied, or the mirror is paused."
}

// Run shows the mirror.
func (c *mirrorStatusCmd) Run(inv *core.Invocation) error {
	if err := c.check(); err != nil {
		return err
	}
	action, start := "get", time.Now()
	if c.Wait {
		action = "wait for"
	}
	var m *wire.MirrorStatus
	err := c.withClient(inv, action, func(conn *client.Client) error {
		topics := 0
		return c.repeat(inv, "The mirror continues", func() (_ string, err error) {
			elapsed := time.Since(start)
			if m, err = conn.Mirror(inv.Ctx, c.Name); err != nil || !c.Wait {
				return "", err
			}
			if len(m.Topics) > topics { // the groups that were read before do not cover a new topic
				topics, start, elapsed = len(m.Topics), time.Now(), 0
			}
			return catchUpProgress(m, elapsed)
		})
	})
	if err == nil {
		printMirror(inv, m, c.Partitions)
	}
	return err
}

// catchUpProgress returns "" if every topic has been in sync within the elapsed time and the source's groups are copied, and an error if
// waiting cannot achieve that.
func catchUpProgress(m *wire.MirrorStatus, elapsed time.Duration) (string, error) {
	for _, t := range m.Missing {
		if t.Reason != "" {
			return "", fmt.Errorf("topic %s: %s", t.Name, t.Reason)
		}
	}
	done, total, copying := 0, len(m.Topics)+len(m.Missing), false
	for _, t := range m.Topics {
		copying = copying || t.State != wire.MirrorPromoted
		switch {
		case t.State == wire.MirrorStopped:
			return "", fmt.Errorf("topic %s is stopped: %s", t.Name, t.Reason)
		case t.State == wire.MirrorPromoted, t.Synced != 0 && t.LagMillis >= 0 && t.LagMillis <= elapsed.Milliseconds():
			done++
		}
	}
	offsets, _ := mirrorLag(m.Topics)
	progress := fmt.Sprintf("%d of %s caught up, lag %s", done, render.Plural(uint64(total), "topic"), render.OffsetText(offsets, "unknown"))
	outdated := m.OffsetSyncAgeMillis > elapsed.Milliseconds() && len(m.Problems) == 0 // a group's problem may keep the age from falling
	groupsUnread := copying && m.Settings.Groups != "" && (outdated || m.OffsetSyncAgeMillis < 0 && len(m.Groups) == 0)
	groupsPending := copying && len(pendingGroups(m)) > 0
	switch {
	case done > 0 && done == total && !groupsUnread && !groupsPending:
		return "", nil
	case m.Paused:
		return "", errors.New("it is paused")
	case total == 0:
		progress = "Waiting for a topic that matches " + m.Settings.Topics + " and that the profile's user may describe"
		if m.Settings.ExcludeTopics != "" {
			progress += "; if --exclude-topics leaves none, delete the mirror"
		}
	case done == total:
		progress = "Waiting for the source's groups"
	}
	if problems := mirrorProblems(m); len(problems) > 0 {
		progress += "; " + problems[0]
	} else if total == 0 && len(m.Notes) > 0 {
		progress += "; " + m.Notes[0]
	}
	return progress, nil
}

func pendingGroups(m *wire.MirrorStatus) (names []string) {
	for _, g := range m.Groups {
		if g.Pending {
			names = append(names, g.Name)
		}
	}
	return names
}

// mirrorLag returns the total lag in offsets and the highest lag in time of the unpromoted topics. Each is -1 if that of a topic is.
func mirrorLag(topics []wire.MirrorTopic) (offsets, millis int64) {
	var unknownOffsets, unknownMillis int64
	for _, t := range topics {
		if t.State != wire.MirrorPromoted {
			offsets, millis = offsets+t.LagOffsets, max(millis, t.LagMillis)
			unknownOffsets, unknownMillis = min(unknownOffsets, t.LagOffsets), min(unknownMillis, t.LagMillis)
		}
	}
	return cmp.Or(unknownOffsets, offsets), cmp.Or(unknownMillis, millis)
}

// mirrorProblems lists the problems of a mirror and its topics, with only the first of each topic's partitions. Topics with the same
// partition problem share an entry.
func mirrorProblems(m *wire.MirrorStatus) (all []string) {
	all = append(all, m.Problems...)
	var partitions topicsByReason
	for _, t := range m.Topics {
		if t.State == wire.MirrorStopped {
			all = append(all, fmt.Sprintf("%s is stopped: %s", t.Name, t.Reason))
		}
		if t.Skipped > 0 {
			all = append(all, fmt.Sprintf("%s skipped %s that the source had already deleted", t.Name, render.Plural(t.Skipped, "offset")))
		}
		if t.Stranded > 0 {
			all = append(all, fmt.Sprintf("%s has %s at the source, which will not be copied", t.Name, render.Plural(t.Stranded, "stranded offset")))
		}
		for _, p := range t.Partitions {
			if p.Problem != "" {
				partitions.add(t.Name, fmt.Sprintf("partition %d: %s", p.ID, p.Problem))
				break
			}
		}
	}
	return append(all, partitions.lines(", ")...)
}
