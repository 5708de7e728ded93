package metadata

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// An import builds the bodies of [RestoreTopic] and [RestoreUser] from what another server lists. The results are fit only for encoding.

// WithGroups returns the topic with these consumer groups, which are sorted by id.
func (t *Topic) WithGroups(groups []wire.Group) *Topic {
	next := *t
	next.groups = nil
	for _, g := range groups {
		next.groups, next.nextGroup = append(next.groups, &Group{ID: g.ID, Name: g.Name}), g.ID+1
	}
	return &next
}

// NextGroupID is the id that the topic's next consumer group will get.
func (t *Topic) NextGroupID() uint32 { return t.nextGroup }

// WithOptions returns the topic with these options set, and its others unchanged.
func (t *Topic) WithOptions(explicit, derived wire.Options) *Topic {
	next := *t
	(&optionPatch{topicOptions{explicit: explicit, derived: derived}}).apply(&next)
	return &next
}

// OnTopic returns the queue with t as its only topic.
func (q *Queue) OnTopic(t *Topic) Queue {
	next := *q
	next.topics = []topicRef{{t.Stream, t.ID}}
	return next
}

// WithAccess returns the user with these permissions and tokens.
func (u *User) WithAccess(p *wire.Permissions, tokens []*Token) *User {
	next := *u
	next.permissions = packPermissions(p)
	next.tokens = slices.SortedFunc(slices.Values(tokens), func(a, b *Token) int { return cmp.Compare(a.Name, b.Name) })
	return &next
}

// ParseIggyOption returns the canonical value of one of Iggy's topic options. The zero value stands for the default.
func ParseIggyOption(o wire.Option) (v wire.Value, supported bool) {
	v, err := parseTopicOption(o)
	return v, err == nil && !IsSetting(o.Key) && o.Key != OptKafkaName
}

// OptImportPending is the derived option of a topic whose import is not finished. The restore of one topic is an import too.
const OptImportPending = "import_pending"

// ImportPending reports whether the topic's import is not finished. [Topic.Check] has the consequences.
func (t *Topic) ImportPending() bool {
	_, marked := t.Derived.Get(OptImportPending)
	return marked
}

// RestoreMarkPrefix begins the value of [OptImportPending] for a topic that is restored from a backup.
const RestoreMarkPrefix = "restore "

// RestorePending reports whether the topic's pending import is a restore from a backup.
func (t *Topic) RestorePending() bool {
	mark, _ := t.Derived.Get(OptImportPending)
	return bytes.HasPrefix(mark.Data, []byte(RestoreMarkPrefix))
}
