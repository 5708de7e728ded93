package metadata

import (
	"crypto/sha256"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// A mirror changes its topics with the bodies of Kafka's operations, under operation codes of its own. Those act as the root user.

// differsOnlyInFactor reports whether an update leaves everything that a mirror copies as it is. Replication is a local choice.
func differsOnlyInFactor(before, after Topic) bool {
	before.Explicit, after.Explicit = before.Explicit.Clone().Delete(OptReplicationFactor), after.Explicit.Clone().Delete(OptReplicationFactor)
	return before.Name == after.Name && before.ConfigDigest() == after.ConfigDigest()
}

// mirrorNewPartitions marks the partitions that were added to an unpublished read-only topic. It cancels a promotion, which has not
// verified them.
func (c *change) mirrorNewPartitions(t *Topic, first int) {
	setMirrored(t.Partitions[first:], true)
	if state := *t.Mirror; state.State == wire.MirrorPromoting {
		state.State, state.Revision = wire.MirrorMirroring, c.index
		t.Mirror = &state
	}
}

// CreateMirrorTopic is the body of [OpCreateMirrorTopic].
type CreateMirrorTopic struct {
	Mirror   uint64
	SourceID [16]byte
	// Stream and Name are those of the topic at a Whippet source. If both are empty, they follow from the Kafka name.
	Stream, Name string
	CreateKafkaTopic
}

// Append encodes the body of the command.
func (o *CreateMirrorTopic) Append(dst []byte) []byte { return o.append(dst) }

func (o *CreateMirrorTopic) append(dst []byte) []byte {
	dst = append(le.AppendUint64(dst, o.Mirror), o.SourceID[:]...)
	if dst = appendFlag(dst, o.Stream != ""); o.Stream != "" {
		dst = appendText(appendText(dst, o.Stream), o.Name)
	}
	return o.CreateKafkaTopic.append(dst)
}

func (o *CreateMirrorTopic) decode(r *reader) {
	o.Mirror = r.U64()
	copy(o.SourceID[:], r.Take(len(o.SourceID)))
	if r.Flag() {
		o.Stream, o.Name = r.name(), r.name()
	}
	o.CreateKafkaTopic.decode(r)
}

func (o *CreateMirrorTopic) precheck(m *Machine, cmd *Command) error {
	if o.Stream != "" && NaturalKafkaName(o.Stream, o.Name) != o.Topic.Name {
		o.Options = o.Options.Set(OptKafkaName, wire.StringValue(o.Topic.Name))
		sortOptions(o.Options)
	}
	return o.CreateKafkaTopic.precheck(m, cmd)
}

func (o *CreateMirrorTopic) apply(c *change) wire.ErrorCode {
	if c.catalog.MirrorByID(o.Mirror) == nil {
		return command.ErrMirrorNotFound
	}
	state := &TopicMirror{Mirror: o.Mirror, SourceID: o.SourceID, State: wire.MirrorMirroring, Revision: c.index}
	return o.createAt(c, o.Stream, o.Name, state)
}

// CreateMirrorGroups is the body of [OpCreateMirrorGroups]. Groups that exist are left as they are.
type CreateMirrorGroups struct {
	KafkaTarget
	Groups []string
}

// Append encodes the body of the command.
func (o *CreateMirrorGroups) Append(dst []byte) []byte { return o.append(dst) }

func (o *CreateMirrorGroups) append(dst []byte) []byte {
	return appendNames(o.KafkaTarget.append(dst), o.Groups)
}

func (o *CreateMirrorGroups) decode(r *reader) {
	o.KafkaTarget.decode(r)
	o.Groups = r.names()
}

func (o *CreateMirrorGroups) apply(c *change) wire.ErrorCode {
	t := o.resolve(c)
	if t == nil || !t.ReadOnly() {
		return command.ErrMirrorConflict
	}
	for _, name := range o.Groups {
		create := createGroup{topicTarget: target(wire.ID(t.Stream), wire.ID(t.ID)), name: name}
		if code := create.apply(c); code != 0 && code != wire.ErrConsumerGroupNameAlreadyExists {
			return code
		}
	}
	return 0
}

// CopyACLs is the body of [OpCopyACLs]. It removes only the bindings that are [Catalog.CopiedFromSourceOf] the mirror. Of the existing
// ones, it takes over those that [Catalog.MirrorAdopts].
type CopyACLs struct {
	Mirror      uint64
	Add, Remove []acl.Binding
}

// Append encodes the body of the command.
func (o *CopyACLs) Append(dst []byte) []byte { return o.append(dst) }

func (o *CopyACLs) append(dst []byte) []byte {
	return appendBindings(appendBindings(le.AppendUint64(dst, o.Mirror), o.Add), o.Remove)
}

func (o *CopyACLs) decode(r *reader) { o.Mirror, o.Add, o.Remove = r.U64(), r.bindings(), r.bindings() }

func (o *CopyACLs) apply(c *change) wire.ErrorCode {
	m := c.catalog.MirrorByID(o.Mirror)
	if m == nil {
		return command.ErrMirrorNotFound
	}
	added := slices.Clone(o.Add)
	var adopted []acl.Filter
	for i, b := range added {
		if added[i].Origin = o.Mirror; c.catalog.MirrorAdopts(b) {
			adopted = append(adopted, b.Filter())
		}
	}
	next, _ := c.catalog.acls.Without(adopted...)
	next = withoutCopies(next, o.Remove, func(origin uint64) bool { return c.catalog.CopiedFromSourceOf(m, origin) })
	if next = next.With(added...); next.Len() > acl.MaxBindings {
		return command.ErrTooManyACLs
	}
	c.putACLs(next)
	return 0
}

// MirrorAdopts reports whether a user's binding becomes a copy if a mirror's source has it too. An allow does, or its revocation at the
// source would have no effect here. A deny stays the user's.
func (c *Catalog) MirrorAdopts(b acl.Binding) bool {
	origin := c.acls.OriginOf(b)
	return c.Supports(v12LastingRevocations) && b.Permission == acl.Allow && (origin == 0 || origin&sourceOriginFlag != 0)
}

// sourceOriginFlag marks the origin of a binding whose mirror has been deleted. No mirror's id has it.
const sourceOriginFlag = 1 << 63

// sourceOrigin returns the origin that the bindings of a source cluster have once their mirror is deleted.
func sourceOrigin(cluster string) uint64 {
	if cluster == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(cluster))
	return le.Uint64(sum[:]) | sourceOriginFlag
}

// CopiedFromSourceOf reports whether the bindings with an origin were copied by m, or by another mirror of its source, even a deleted one.
func (c *Catalog) CopiedFromSourceOf(m *Mirror, origin uint64) bool {
	if origin == m.ID || origin == 0 || m.SourceCluster == "" || !c.Supports(v12RememberedSources) {
		return origin == m.ID
	}
	if other := c.MirrorByID(origin); other != nil {
		return other.SourceCluster == m.SourceCluster
	}
	return origin == sourceOrigin(m.SourceCluster)
}

// withoutCopies removes those of the bindings that the set has with a selected origin.
func withoutCopies(set *acl.Set, bindings []acl.Binding, selected func(origin uint64) bool) *acl.Set {
	var copies []acl.Filter
	for _, b := range bindings {
		if selected(set.OriginOf(b)) {
			copies = append(copies, b.Filter())
		}
	}
	set, _ = set.Without(copies...)
	return set
}
