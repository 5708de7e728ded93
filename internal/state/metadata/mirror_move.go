package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Move is what this cluster has taken from one source, with any of its present or deleted mirrors. It is derived, and never stored.
type Move struct {
	// Source is the source's cluster id.
	Source string
	// Mirrors are those of the source that exist, oldest first.
	Mirrors []*Mirror
}

// Stage is the part that a topic has in a [Move].
type Stage uint8

// The stages of a topic.
const (
	StageUnrelated Stage = iota // it did not come from the source
	StageCopying                // it is an unpromoted copy
	StageMoved                  // it was promoted, or has taken the name of a promoted topic
)

// Move returns the move from the source with a cluster id.
func (c *Catalog) Move(source string) Move {
	return Move{source, slices.DeleteFunc(slices.Clone(c.mirrors), func(m *Mirror) bool { return m.SourceCluster != source })}
}

// Stage classifies a topic. A nil topic is unrelated, so that a new mirror copies a moved topic again once it is deleted, as in a failback.
func (v Move) Stage(t *Topic) Stage {
	switch {
	case t == nil:
	case t.Mirror == nil:
		promotedName := func(m *Mirror) bool { return m.HasPromoted(t.Kafka.Name) }
		if t.PromotedFrom != "" && t.PromotedFrom == v.Source || slices.ContainsFunc(v.Mirrors, promotedName) {
			return StageMoved
		}
	case !slices.ContainsFunc(v.Mirrors, func(m *Mirror) bool { return m.ID == t.Mirror.Mirror }):
	case t.ReadOnly():
		return StageCopying
	default:
		return StageMoved
	}
	return StageUnrelated
}

// WasPromoted reports whether a mirror of any source has promoted the topic, even one that was deleted before version 12.
func (t *Topic) WasPromoted() bool {
	return !t.ReadOnly() && (t.Mirror != nil || t.PromotedFrom != "" || t.mirroredPartitions() > 0)
}

// DeniesAllWrites reports whether a binding has the form of the deny that a promotion adds at the source.
func DeniesAllWrites(b acl.Binding) bool {
	return b.Type == acl.Topic && b.Pattern == acl.Literal && b.Permission == acl.Deny && b.Operation == acl.Write &&
		b.Principal == "User:*" && b.Host == acl.Wildcard
}

// LocksOriginal reports whether a binding of a source locks the original of a topic that has moved here, or is just being promoted. In
// this cluster it would stop the producers that have moved.
func (c *Catalog) LocksOriginal(b acl.Binding) bool {
	if !DeniesAllWrites(b) {
		return false
	}
	t := c.KafkaTopic(b.Name)
	return t != nil && (t.WasPromoted() || t.Mirror != nil && t.Mirror.DeniesWrites) ||
		slices.ContainsFunc(c.mirrors, func(m *Mirror) bool { return m.HasPromoted(b.Name) })
}
