package metadata

import (
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// UseServerCompression points users from similar settings to the one that compresses.
const UseServerCompression = "to make the server compress, set the topic option " + wire.OptCompressionType + " to zstd or lz4"

// OptionHint explains why an option was refused with the code. It returns "" if it has nothing to add to the code's description.
func OptionHint(key string, code wire.ErrorCode) string {
	switch {
	case code == wire.ErrInvalidOptionValue && key == KafkaCleanupPolicy:
		return "expected delete, compact or compact,delete"
	case code == wire.ErrInvalidOptionValue && key == wire.OptCompressionType:
		return "expected none, zstd or lz4"
	case code == wire.ErrInvalidOptionValue && key == WriteCaching:
		return "expected true or false"
	case code == command.ErrOptionNotUpdatable && key == wire.OptDurability:
		return "set " + WriteCaching + " instead: false for persisted, true for replicated"
	case code == wire.ErrInvalidOptionValue && key == wire.OptCompression:
		return "expected none or gzip, which is only a hint for clients; " + UseServerCompression
	case code == wire.ErrInvalidOptionValue && (key == KafkaLocalRetentionMs || key == KafkaLocalRetentionBytes):
		return "expected a whole number up to the total limit, or -2 for that limit"
	case code == command.ErrOptionNotUpdatable && key == wire.OptCompression:
		return "the option is only a hint for clients and can only be set at creation; " + UseServerCompression
	case code == wire.ErrUnsupportedOptionKey && key != wire.OptCompressionType && strings.HasPrefix(key, "compress"):
		return "unknown option; " + UseServerCompression
	}
	return ""
}
