package topicconfig

import (
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// NamesDurability reports whether some changes set a config that decides when writes are flushed, or delete [metadata.WriteCaching].
func NamesDurability(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool {
		return c.Name == metadata.WriteCaching || c.Op == Set && (c.Name == flushMessages || c.Name == flushMs)
	})
}
