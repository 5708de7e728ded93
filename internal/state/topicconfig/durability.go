package topicconfig

import (
	"math"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A limit in flush.messages or flush.ms is Kafka's way to ask for the durability "persisted", and contradicts write.caching=true. One
// request cannot have both. Otherwise, the later or more specific one wins.

func isFlushLimit(name string) bool { return name == flushMessages || name == flushMs }

// limitsFlushes reports whether a change sets a flush limit.
func (c Change) limitsFlushes() bool {
	return c.Op == Set && isFlushLimit(c.Name) && number(strings.TrimSpace(c.Value)) != math.MaxInt64
}

// enablesCaching reports whether a change sets write.caching=true.
func (c Change) enablesCaching() bool {
	return c.Op == Set && c.Name == metadata.WriteCaching && strings.EqualFold(strings.TrimSpace(c.Value), "true")
}

// NamesDurability reports whether some changes set a flush limit, or set or delete write.caching.
func NamesDurability(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return c.Name == metadata.WriteCaching || c.limitsFlushes() })
}

// requestedDurability reports whether the configs and the options of a request ask for flushes, and for write caching.
func requestedDurability(configs []Change, options wire.Options) (flushes, caches bool) {
	flushes = slices.ContainsFunc(configs, Change.limitsFlushes) || wire.TopicOptionsOf(options, nil).Durability == wire.DurabilityPersisted
	caching, _ := options.Get(metadata.WriteCaching)
	caches = slices.ContainsFunc(configs, Change.enablesCaching) || strings.EqualFold(caching.String(), "true")
	return flushes, caches
}

// CheckDurability refuses a request that asks both for flushes and for write caching.
func CheckDurability(configs []Change, options wire.Options) error {
	if flushes, caches := requestedDurability(configs, options); flushes && caches {
		return invalid("%s", metadata.DurabilityConflict)
	}
	return nil
}

// YieldDurability removes those of the weaker configs, such as defaults, that contradict the durability that a request asks for.
func YieldDurability(weaker, configs []Change, options wire.Options) []Change {
	flushes, caches := requestedDurability(configs, options)
	return slices.DeleteFunc(weaker, func(c Change) bool { return flushes && c.enablesCaching() || caches && c.limitsFlushes() })
}

// RefusesCaching reports whether a topic with write caching would not be what a request asks for.
func RefusesCaching(configs []Change, options wire.Options) bool {
	flushes, caches := requestedDurability(configs, options)
	return flushes || !caches && slices.ContainsFunc(configs, func(c Change) bool { return c.Name == metadata.WriteCaching })
}
