package mirrorcmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// printMirror prints the status of a mirror. Reasons are too long for a cell, so they follow the tables.
func printMirror(inv *core.Invocation, m *wire.MirrorStatus, partitions bool) {
	if inv.Out.Details("Property", "Value", mirrorDetails(m), apijson.MirrorOf(m)); inv.Out.JSON {
		return
	}
	inv.Out.Sheet(mirrorTopicSheet(m.Topics))
	if partitions {
		inv.Out.Sheet(mirrorPartitionSheet(inv, m.Topics))
	}
	if len(m.Groups) > 0 {
		inv.Out.Sheet(mirrorGroupSheet(m.Groups))
	} else if m.Settings.Groups != "" && m.OffsetSyncAgeMillis >= 0 {
		inv.Out.Line("No selected group reads these topics. The source hides groups that the profile's user may not describe.")
	}
	var blocked topicsByReason
	for _, t := range m.Topics {
		for _, blocker := range t.Blockers {
			blocked.add(t.Name, blocker)
		}
	}
	for _, line := range blocked.lines(" is blocked: ") {
		inv.Out.Line("Promotion of %s", line)
	}
	for _, line := range missingTopicLines(m) {
		inv.Out.Line("Promotion of the whole mirror is blocked by %s", line)
	}
	for _, problem := range mirrorProblems(m) {
		inv.Out.Line("Problem: %s", problem)
	}
	for _, line := range mirrorNotes(m) {
		inv.Out.Line("Note: %s", line)
	}
}

func missingReason(t wire.MirrorMissingTopic) string {
	return cmp.Or(t.Reason, "its copy is being created")
}

func missingTopicLines(m *wire.MirrorStatus) []string {
	var missing topicsByReason
	for _, t := range m.Missing {
		missing.add(t.Name, missingReason(t))
	}
	return missing.lines(": ")
}

func mirrorNotes(m *wire.MirrorStatus) []string {
	var notes topicsByReason
	for _, t := range m.Topics {
		for _, note := range t.Notes {
			notes.add(t.Name, note)
		}
	}
	return append(notes.lines(": "), m.Notes...)
}

// topicsByReason keeps an outage of the source from printing the same line for every topic.
type topicsByReason struct {
	reasons []string // in order of appearance
	topics  map[string][]string
}

func (r *topicsByReason) add(topic, reason string) {
	if r.topics == nil {
		r.topics = map[string][]string{}
	}
	if r.topics[reason] == nil {
		r.reasons = append(r.reasons, reason)
	}
	r.topics[reason] = append(r.topics[reason], topic)
}

// lines returns the topics, the separator and the reason, for each reason.
func (r *topicsByReason) lines(separator string) (lines []string) {
	for _, reason := range r.reasons {
		topics := r.topics[reason]
		names := strings.Join(topics[:min(len(topics), render.MostTopicsShown)], ", ")
		if len(topics) > render.MostTopicsShown {
			names += " and " + render.Plural(uint64(len(topics)-render.MostTopicsShown), "other topic")
		}
		lines = append(lines, names+separator+reason)
	}
	return lines
}

func mirrorDetails(m *wire.MirrorStatus) [][]string {
	s := m.Settings
	rows := [][]string{
		{"Name", s.Name}, {"State", mirrorStateText(m)}, {"Source", strings.Join(s.Bootstrap, "\n")}, {"Source cluster ID", m.SourceCluster},
		{"Profile", s.Profile}, {"Topics", selectionText(s.Topics, s.ExcludeTopics)}, {"Groups", selectionText(s.Groups, s.ExcludeGroups)},
		{"Forwards writes", fmt.Sprint(s.Forward)}, {"Copies ACLs", fmt.Sprint(s.ACLs)},
	}
	if s.Rate > 0 {
		rows = append(rows, []string{"Rate per node", units.Size(s.Rate) + "/s"})
	}
	for _, key := range slices.Sorted(maps.Keys(s.Configs)) {
		rows = append(rows, []string{"Override", key + "=" + s.Configs[key]})
	}
	if s.Groups != "" && slices.ContainsFunc(m.Topics, func(t wire.MirrorTopic) bool { return t.State != wire.MirrorPromoted }) {
		rows = append(rows, []string{"Age of group offsets", render.MillisText(m.OffsetSyncAgeMillis)})
	}
	return rows
}

func selectionText(include, exclude string) string {
	if include != "" && exclude != "" {
		return include + " except " + exclude
	}
	return cmp.Or(include, "none")
}

// mirrorStateText counts the topics in each state.
func mirrorStateText(m *wire.MirrorStatus) string {
	counts := map[wire.MirrorState]int{}
	for _, t := range m.Topics {
		counts[t.State]++
	}
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(counts[state], " ", state))
	}
	text := cmp.Or(strings.Join(parts, ", "), "no topics")
	if m.Paused {
		return "paused (" + text + ")"
	}
	return text
}

func mirrorTopicSheet(topics []wire.MirrorTopic) output.Sheet {
	s := output.Sheet{
		Header: []string{"Topic", "State", "Partitions", "Lag", "Lag time", "Promotion"},
		None:   "The mirror has no topics. Its pattern must match whole names, and the profile's user needs Read and DescribeConfigs on them.",
	}
	for _, t := range topics {
		state, lag, lagTime, promotion := string(t.State), render.OffsetText(t.LagOffsets, "unknown"), render.MillisText(t.LagMillis), "ready"
		if t.State == wire.MirrorMirroring && t.Synced == 0 {
			state += " (first copy)"
		}
		if t.State == wire.MirrorPromoted {
			lag, lagTime, promotion = "-", "-", "done"
		} else if len(t.Blockers) > 0 {
			promotion = "blocked"
		}
		s.Rows = append(s.Rows, []string{t.Name, state, fmt.Sprint(len(t.Partitions)), lag, lagTime, promotion})
	}
	return s
}

func mirrorPartitionSheet(inv *core.Invocation, topics []wire.MirrorTopic) output.Sheet {
	s := output.Sheet{
		Header: []string{"Topic", "Partition", "End offset", "Last known lag", "Last in sync" + inv.Times.UTCLabel}, None: "No partitions.",
	}
	for _, t := range topics {
		synced := "never"
		if t.Synced != 0 {
			synced = inv.Times.UTC(t.Synced)
		}
		for _, p := range t.Partitions {
			lag := "unknown"
			if p.End >= 0 && p.SourceEnd >= 0 {
				lag = fmt.Sprint(max(p.SourceEnd-p.End, 0))
			}
			s.Rows = append(s.Rows, []string{t.Name, fmt.Sprint(p.ID), render.OffsetText(p.End, "unknown"), lag, synced})
		}
	}
	return s
}

func mirrorGroupSheet(groups []wire.MirrorGroup) output.Sheet {
	s := output.Sheet{Header: []string{"Group", "Topics", "Members at the source", "Offsets"}}
	for _, g := range groups {
		topics, offsets := strings.Join(g.Topics, ", "), "copied"
		if len(g.Topics) > render.MostTopicsShown {
			topics = render.Plural(uint64(len(g.Topics)), "topic")
		}
		if g.Local {
			offsets = "local"
		} else if g.Pending {
			offsets = "pending"
		}
		s.Rows = append(s.Rows, []string{render.IDText(g.Name), topics, fmt.Sprint(g.SourceMembers), offsets})
	}
	return s
}
