package apijson

import (
	"maps"

	"github.com/whippetmq/whippet/wire"
)

// MirrorSettings is [wire.MirrorSettings] as JSON.
type MirrorSettings struct {
	Name          string            `json:"name"`
	Profile       string            `json:"profile"`
	Bootstrap     []string          `json:"bootstrap"`
	Topics        string            `json:"topics"`
	ExcludeTopics string            `json:"exclude_topics"`
	Groups        string            `json:"groups"`
	ExcludeGroups string            `json:"exclude_groups"`
	Configs       map[string]string `json:"configs"`
	Rate          uint64            `json:"rate"`
	Forward       bool              `json:"forward"`
	ACLs          bool              `json:"acls"`
}

// AllGroups is the group pattern of a mirror for which the CLI or HTTP got none.
const AllGroups = ".*"

// MirrorSettingsOf converts settings. The result shares no memory with them.
func MirrorSettingsOf(s wire.MirrorSettings) MirrorSettings {
	v := MirrorSettings(s)
	v.Bootstrap, v.Configs = nonNil(s.Bootstrap), map[string]string{}
	maps.Copy(v.Configs, s.Configs)
	return v
}

// MirrorControl is the body of the routes that pause, resume, promote and fail over.
type MirrorControl struct {
	Topics     []string `json:"topics,omitempty"`
	AcceptGaps bool     `json:"accept_gaps,omitempty"`
	DenyWrites bool     `json:"deny_writes,omitempty"`
	Force      bool     `json:"force,omitempty"`
}

// Mirror is the status of a mirror. Here and in its parts, nil is unknown or never.
type Mirror struct {
	Settings      MirrorSettings `json:"settings"`
	SourceCluster string         `json:"source_cluster"`
	Paused        bool           `json:"paused"`
	Problems      []string       `json:"problems"`
	OffsetSyncAge *int64         `json:"offset_sync_age_ms"`
	Topics        []mirrorTopic  `json:"topics"`
	Groups        []mirrorGroup  `json:"groups"`
	Missing       []missingTopic `json:"missing_topics,omitempty"`
	Notes         []string       `json:"notes,omitempty"`
}

type missingTopic struct {
	Name   string `json:"name"`
	Reason string `json:"reason,omitempty"`
}

// MirrorOf converts a status.
func MirrorOf(m *wire.MirrorStatus) Mirror {
	return Mirror{
		MirrorSettingsOf(m.Settings), m.SourceCluster, m.Paused, nonNil(m.Problems), known(m.OffsetSyncAgeMillis), each(m.Topics, mirrorTopicOf),
		each(m.Groups, func(g *wire.MirrorGroup) mirrorGroup {
			return mirrorGroup{g.Name, nonNil(g.Topics), g.SourceMembers, g.Local, g.Pending}
		}),
		each(m.Missing, func(t *wire.MirrorMissingTopic) missingTopic { return missingTopic(*t) }), m.Notes,
	}
}

// Reply is the inverse of MirrorOf.
func (m Mirror) Reply() wire.Reply { return Mirrors{m}.Reply() }

// Mirrors is a list of mirrors.
type Mirrors []Mirror

// MirrorsOf converts a list.
func MirrorsOf(list []wire.MirrorStatus) Mirrors { return each(list, MirrorOf) }

// Reply is the inverse of MirrorsOf.
func (list Mirrors) Reply() wire.Reply {
	return &wire.Mirrors{Mirrors: each(list, func(m *Mirror) wire.MirrorStatus {
		return wire.MirrorStatus{
			Settings: wire.MirrorSettings(m.Settings), SourceCluster: m.SourceCluster, Paused: m.Paused, Problems: m.Problems,
			OffsetSyncAgeMillis: or(m.OffsetSyncAge, -1), Topics: each(m.Topics, (*mirrorTopic).toWire),
			Groups:  each(m.Groups, func(g *mirrorGroup) wire.MirrorGroup { return wire.MirrorGroup(*g) }),
			Missing: each(m.Missing, func(t *missingTopic) wire.MirrorMissingTopic { return wire.MirrorMissingTopic(*t) }),
			Notes:   m.Notes,
		}
	})}
}

type mirrorTopic struct {
	Name       string            `json:"name"`
	State      wire.MirrorState  `json:"state"`
	Reason     string            `json:"reason,omitempty"`
	Synced     *uint64           `json:"synced"`
	LagOffsets *int64            `json:"lag_offsets"`
	LagMillis  *int64            `json:"lag_ms"`
	Skipped    uint64            `json:"skipped_offsets"`
	Stranded   uint64            `json:"stranded_offsets"`
	Blockers   []string          `json:"blockers"`
	Partitions []mirrorPartition `json:"partitions,omitempty"`
	Notes      []string          `json:"notes,omitempty"`
}

func mirrorTopicOf(t *wire.MirrorTopic) mirrorTopic {
	return mirrorTopic{
		t.Name, t.State, t.Reason, unless(t.Synced, 0), known(t.LagOffsets), known(t.LagMillis), t.Skipped, t.Stranded, nonNil(t.Blockers),
		each(t.Partitions, func(p *wire.MirrorPartition) mirrorPartition {
			return mirrorPartition{p.ID, known(p.End), known(p.SourceEnd), p.Problem}
		}),
		t.Notes,
	}
}

func (t *mirrorTopic) toWire() wire.MirrorTopic {
	return wire.MirrorTopic{
		Name: t.Name, State: t.State, Reason: t.Reason, Synced: or(t.Synced, 0), LagOffsets: or(t.LagOffsets, -1),
		LagMillis: or(t.LagMillis, -1), Skipped: t.Skipped, Stranded: t.Stranded, Blockers: t.Blockers, Notes: t.Notes,
		Partitions: each(t.Partitions, func(p *mirrorPartition) wire.MirrorPartition {
			return wire.MirrorPartition{ID: p.ID, End: or(p.End, -1), SourceEnd: or(p.SourceEnd, -1), Problem: p.Problem}
		}),
	}
}

type mirrorPartition struct {
	ID        uint32 `json:"id"`
	End       *int64 `json:"end_offset"`
	SourceEnd *int64 `json:"source_end_offset"`
	Problem   string `json:"problem,omitempty"`
}

type mirrorGroup struct {
	Name          string   `json:"name"`
	Topics        []string `json:"topics"`
	SourceMembers uint32   `json:"source_members"`
	Local         bool     `json:"local"`
	Pending       bool     `json:"pending"`
}

// MirrorRange is the body of a request to compare a partition with its source.
type MirrorRange struct {
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition_id"`
	From      uint64 `json:"from"`
}

// MirrorVerification is [wire.MirrorVerification] as JSON.
type MirrorVerification struct {
	From       uint64 `json:"from"`
	Next       uint64 `json:"next"`
	End        uint64 `json:"end"`
	Records    uint64 `json:"records"`
	Compacted  uint64 `json:"compacted"`
	Difference string `json:"difference,omitempty"`
}

// Reply converts the result.
func (v MirrorVerification) Reply() wire.Reply {
	return &wire.VerifiedMirror{MirrorVerification: wire.MirrorVerification(v)}
}

// TopicMirror is the mirror that a topic belongs to, and the topic's state in it.
type TopicMirror struct {
	Name  string           `json:"name"`
	State wire.MirrorState `json:"state"`
}

// TopicMirrorOf returns nil for a topic without a mirror.
func TopicMirrorOf(name string, state wire.MirrorState) *TopicMirror {
	return unless(TopicMirror{name, state}, TopicMirror{})
}
