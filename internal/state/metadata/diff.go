package metadata

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// ChangedTopics walks the topics that differ from those of an older catalog, as pairs of before and after. Before is nil for a new id and
// after for one that is free now; a pair can also be a deleted topic and the one that took its id. A nil catalog counts as empty.
// What the catalogs share is skipped, so the cost depends on the size of the change.
func (c *Catalog) ChangedTopics(since *Catalog) iter.Seq2[*Topic, *Topic] {
	return func(yield func(before, after *Topic) bool) {
		none := new(Stream)
		for was, is := range c.streams.changed(cmp.Or(since, new(Catalog)).streams) {
			for before, after := range cmp.Or(is, none).topics.changed(cmp.Or(was, none).topics) {
				if !yield(before, after) {
					return
				}
			}
		}
	}
}

// SameStorage reports whether two versions of a topic certainly have the same partitions, retention and compaction, as they do when
// only its name or its consumer groups changed. Either may be nil.
func (t *Topic) SameStorage(other *Topic) bool {
	if t == nil || other == nil || t.Config != other.Config || t.Purged != other.Purged || len(t.Partitions) != len(other.Partitions) {
		return false
	}
	sameSetting := func(a, b wire.Option) bool { return a.Key == b.Key && bytes.Equal(a.Value.Data, b.Value.Data) }
	if !slices.EqualFunc(t.Kafka.Settings, other.Kafka.Settings, sameSetting) {
		return false
	}
	return len(t.Partitions) == 0 || &t.Partitions[0] == &other.Partitions[0] // a list is copied before it is changed
}

// changed walks the ids whose items differ from those of an older vector, as pairs of before and after.
func (v vector[T]) changed(old vector[T]) iter.Seq2[*T, *T] {
	return func(yield func(before, after *T) bool) {
		for n := range max(len(v.chunks), len(old.chunks)) {
			if n < min(len(v.chunks), len(old.chunks)) && v.chunks[n] == old.chunks[n] {
				continue
			}
			for i := range vectorChunk {
				id := uint32(n*vectorChunk + i)
				if before, after := old.get(id), v.get(id); before != after && !yield(before, after) {
					return
				}
			}
		}
	}
}
