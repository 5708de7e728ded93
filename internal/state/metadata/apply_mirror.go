package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// The operations on mirrors name no actor: the broker authorizes the user before it contacts the source.

// PutMirror is the body of [OpPutMirror]. A mirror with the id 0 is created; any other replaces the one with its id.
type PutMirror struct{ Mirror }

// Append encodes the body of the command.
func (o *PutMirror) Append(dst []byte) []byte { return o.append(dst) }

func (o *PutMirror) apply(c *change) wire.ErrorCode {
	next, old, mirrors := o.Mirror, c.catalog.MirrorByID(o.ID), slices.Clone(c.catalog.mirrors)
	switch named := c.catalog.Mirror(o.Name); {
	case o.ID != 0 && old == nil:
		return command.ErrMirrorNotFound
	case named != nil && named != old:
		return command.ErrMirrorExists
	case old != nil:
		same := next.Topics == old.Topics && next.ExcludeTopics == old.ExcludeTopics
		next.Completed, next.Reselected = old.Completed && same, old.Reselected || !same && c.catalog.Supports(v12CompletedMirrors)
		next.Promoted, mirrors[slices.Index(mirrors, old)] = old.Promoted, &next
	case len(mirrors) >= MaxMirrors:
		return command.ErrTooManyMirrors
	default:
		next.ID, mirrors = c.index, append(mirrors, &next)
	}
	c.catalog.mirrors, c.changed = mirrors, true
	return 0
}

// CompleteMirror is the body of [OpCompleteMirror]. It fails with [command.ErrMirrorConflict] unless the mirror is finished, and still has
// these patterns.
type CompleteMirror struct {
	ID                    uint64
	Topics, ExcludeTopics string
}

// Append encodes the body of the command.
func (o *CompleteMirror) Append(dst []byte) []byte { return o.append(dst) }

func (o *CompleteMirror) append(dst []byte) []byte {
	return appendText(appendText(le.AppendUint64(dst, o.ID), o.Topics), o.ExcludeTopics)
}

func (o *CompleteMirror) decode(r *reader) {
	o.ID, o.Topics, o.ExcludeTopics = r.U64(), r.text(), r.text()
}

func (o *CompleteMirror) apply(c *change) wire.ErrorCode {
	m := c.catalog.MirrorByID(o.ID)
	if m == nil {
		return command.ErrMirrorNotFound
	} else if m.Topics != o.Topics || m.ExcludeTopics != o.ExcludeTopics || !c.catalog.MirrorFinished(m) {
		return command.ErrMirrorConflict
	}
	next, mirrors := *m, slices.Clone(c.catalog.mirrors)
	next.Completed, next.Reselected, mirrors[slices.Index(mirrors, m)] = true, false, &next
	c.catalog.mirrors, c.changed = mirrors, true
	return 0
}

// DeleteMirror is the body of [OpDeleteMirror]. The mirror's topics, which must be promoted, and its ACLs become ordinary ones that
// remember its source.
type DeleteMirror struct{ ID uint64 }

// Append encodes the body of the command.
func (o *DeleteMirror) Append(dst []byte) []byte { return o.append(dst) }

func (o *DeleteMirror) append(dst []byte) []byte { return le.AppendUint64(dst, o.ID) }
func (o *DeleteMirror) decode(r *reader)         { o.ID = r.U64() }

func (o *DeleteMirror) apply(c *change) wire.ErrorCode {
	deleted := c.catalog.MirrorByID(o.ID)
	if deleted == nil {
		return command.ErrMirrorNotFound
	}
	for _, t := range slices.Collect(c.catalog.MirrorTopics(o.ID)) {
		if t.ReadOnly() {
			return command.ErrMirrorConflict
		}
		ordinary := *t
		if c.catalog.Supports(v12RememberedSources) {
			ordinary.PromotedFrom = deleted.SourceCluster
		}
		c.putTopicMirror(&ordinary, nil)
	}
	var origin uint64
	if c.catalog.Supports(v12RememberedSources) {
		origin = sourceOrigin(deleted.SourceCluster)
	}
	c.catalog.acls = replaceOrigins(c.catalog.acls, origin, func(b acl.Binding) bool { return b.Origin == o.ID })
	c.catalog.mirrors = slices.DeleteFunc(slices.Clone(c.catalog.mirrors), func(m *Mirror) bool { return m.ID == o.ID })
	c.changed = true
	return 0
}

// clearOrigins turns the selected copies into ordinary bindings.
func clearOrigins(set *acl.Set, selected func(acl.Binding) bool) *acl.Set {
	return replaceOrigins(set, 0, selected)
}

// replaceOrigins gives the selected copies another origin.
func replaceOrigins(set *acl.Set, origin uint64, selected func(acl.Binding) bool) *acl.Set {
	var filters []acl.Filter
	var changed []acl.Binding
	for b := range set.All() {
		if b.Origin != 0 && selected(b) {
			b.Origin = origin
			filters, changed = append(filters, b.Filter()), append(changed, b)
		}
	}
	set, _ = set.Without(filters...)
	return set.With(changed...)
}

func (c *change) putTopicMirror(t *Topic, state *TopicMirror) {
	next := *t
	next.Mirror = state
	c.putStream(c.catalog.StreamByID(t.Stream).with(&next))
}

// SetMirrorTopics is the body of [OpSetMirrorTopics]. It applies all changes or none.
type SetMirrorTopics struct{ Changes []MirrorTopicChange }

// MirrorTopicChange replaces the mirror state of a topic. It fails with [command.ErrMirrorConflict] if the topic no longer exists, if Next
// has another mirror or revision than the current state, or if it would undo a promotion.
type MirrorTopicChange struct {
	Stream, Topic uint32
	// Created tells the topic from a later one with the same id.
	Created uint64
	Next    TopicMirror
}

// Append encodes the body of the command.
func (o *SetMirrorTopics) Append(dst []byte) []byte { return o.append(dst) }

func (o *SetMirrorTopics) append(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(o.Changes)))
	for _, change := range o.Changes {
		dst = change.Next.append(le.AppendUint64(le.AppendUint32(le.AppendUint32(dst, change.Stream), change.Topic), change.Created))
	}
	return dst
}

func (o *SetMirrorTopics) decode(r *reader) {
	for i, n := 0, r.count(16); i < n && r.OK(); i++ {
		change := MirrorTopicChange{Stream: r.U32(), Topic: r.U32(), Created: r.U64()}
		change.Next.decode(r)
		o.Changes = append(o.Changes, change)
	}
}

func (o *SetMirrorTopics) apply(c *change) wire.ErrorCode {
	promoted := map[uint64][]string{}
	for _, change := range o.Changes {
		_, t := c.catalog.Topic(wire.ID(change.Stream), wire.ID(change.Topic))
		next := change.Next
		if t == nil || t.Created != change.Created || t.Mirror == nil || t.Mirror.Mirror != next.Mirror || t.Mirror.Revision != next.Revision {
			return command.ErrMirrorConflict
		}
		if next.State != t.Mirror.State {
			if !t.ReadOnly() {
				return command.ErrMirrorConflict
			}
			if next.Revision = c.index; next.State == wire.MirrorPromoted {
				promoted[next.Mirror] = append(promoted[next.Mirror], t.Kafka.Name)
			}
		}
		next.Trimmed = next.Trimmed || t.Mirror.Trimmed // Next may be based on an earlier state of the same revision
		c.putTopicMirror(t, &next)
	}
	c.rememberPromoted(promoted)
	return 0
}

// rememberPromoted adds names to [Mirror.Promoted], given by the mirror's id.
func (c *change) rememberPromoted(names map[uint64][]string) {
	for i, m := range c.catalog.mirrors {
		if added := names[m.ID]; len(added) > 0 {
			next := *m
			next.Promoted, next.Reselected = slices.Concat(m.Promoted, added), false
			slices.Sort(next.Promoted)
			c.catalog.mirrors = slices.Replace(slices.Clone(c.catalog.mirrors), i, i+1, &next)
		}
	}
}
