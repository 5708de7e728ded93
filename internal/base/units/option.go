package units

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// OptionValue returns the value to send for the text of a topic option. A size or duration that is outside the protocol's
// grammar, such as "1.5h", becomes a number, and a keyword gets the protocol's spelling. Any other text is left for the server to judge.
func OptionValue(key, text string) wire.Value {
	protocol, ours := wire.ParseLimit, ParseSizeLimit
	switch key {
	case wire.OptMaxTopicSize, wire.OptSegmentSize, wire.OptSizeRequiredToSave:
	case wire.OptMessageExpiry:
		protocol, ours = wire.ParseExpiry, func(s string) (uint64, error) { return ParseExpiry([]string{s}) }
	case wire.OptCompression, wire.OptDurability, wire.OptConsumerOffsetDurability, "partition_resize_policy":
		return wire.StringValue(Keyword(text))
	case wire.OptPreallocateSegments:
		if on, err := ParseBool(text); err == nil {
			text = strconv.FormatBool(on)
		}
		return wire.StringValue(text)
	default:
		return wire.StringValue(KafkaConfigValue(key, text))
	}
	if _, err := protocol(text); err != nil {
		if n, err := ours(text); err == nil {
			return wire.Uint64Value(n)
		}
	}
	return wire.StringValue(text)
}

// KafkaConfigValue converts the text of one of Kafka's topic configs to Kafka's own form: "1h" becomes "3600000" for a key that ends in
// ".ms", "1GiB" a number of bytes for one that ends in ".bytes", "unlimited" "-1" for retention, "Compact" "compact", and "on" "true".
// Any other text is returned unchanged for the server to judge, also a duration with the unit M, which could be minutes or months.
func KafkaConfigValue(key, text string) string {
	word := Keyword(text)
	switch {
	case key == wire.OptCleanupPolicy, key == wire.OptCompressionType, key == "share.isolation.level",
		key == wire.QueueStart && (word == "earliest" || word == "latest"):
		return word
	case key == "message.timestamp.type" && word == "createtime":
		return "CreateTime"
	case key == "message.timestamp.type" && word == "logappendtime":
		return "LogAppendTime"
	case (key == wire.OptLocalRetentionMs || key == wire.OptLocalRetentionBytes) && IsUnlimited(word),
		(key == "retention.ms" || key == "retention.bytes") && IsUnlimited(word):
		return "-1"
	case strings.HasSuffix(key, ".enable"), strings.HasSuffix(key, ".disable"),
		key == "preallocate", key == wire.QueueHoldRetention, key == wire.QueueOrderByKey, key == wire.QueueAllowDelays:
		if on, err := ParseBool(text); err == nil {
			return strconv.FormatBool(on)
		}
	case strings.HasSuffix(key, ".ms"):
		if ns, ok := parseNanos(text); ok && ns%1e6 == 0 && !AmbiguousM(text) {
			return strconv.FormatUint(ns/1e6, 10)
		}
	case strings.HasSuffix(key, ".bytes"):
		if n, ok := parseBytes(text); ok && n <= math.MaxInt64 {
			return strconv.FormatUint(n, 10)
		}
	}
	return text
}

// ParseQuota reads the value of a client quota. Byte rates may have a unit, as in "10MiB" or "10MiB/s".
func ParseQuota(key, text string) (float64, error) {
	text = strings.TrimSpace(text)
	if value, err := strconv.ParseFloat(text, 64); err == nil {
		return value, nil
	}
	if !strings.HasSuffix(key, "_byte_rate") {
		return 0, fmt.Errorf("%s must be a number, not %q", key, text)
	}
	size, err := ParseSize(strings.TrimSuffix(text, "/s"))
	if err != nil {
		return 0, fmt.Errorf("%s: %w", key, err)
	}
	return float64(size), nil
}
