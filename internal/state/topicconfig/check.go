package topicconfig

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// maxValue is the length of the longest value that a topic can store.
const maxValue = 255

func invalid(format string, args ...any) error {
	return command.Refusef(wire.ErrInvalidOptionValue, format, args...)
}

func unknown(name string) error {
	if strings.Contains(name, "diskless") || strings.Contains(name, "iceberg") { // each vendor has its own names
		return command.Refusef(wire.ErrUnsupportedOptionKey, "unknown topic config %.100q: diskless and Iceberg topics are not supported; "+
			"use remote.storage.enable, or the Iceberg sink of Kafka Connect", name)
	}
	if name == wire.OptDurability {
		return command.Refusef(wire.ErrUnsupportedOptionKey, "unknown topic config %q: use %s, which is false for persisted and true for "+
			"replicated", name, wire.OptWriteCaching)
	}
	return command.Refusef(wire.ErrUnsupportedOptionKey, "unknown topic config %.100q", name)
}

// Check validates a config as far as that is possible without its topic. Space around the value is ignored.
func Check(name, value string) error {
	c := find(name)
	if c == nil {
		return unknown(name)
	}
	value = strings.TrimSpace(value)
	if isThrottle(name) {
		return checkThrottle(name, value)
	}
	if c.refused != "" {
		if !strings.EqualFold(value, c.fallback) {
			return invalid("%s must be %q: %s", name, c.fallback, c.refused)
		}
		return nil
	}
	if valid, expected := c.accepts(value); !valid || len(value) > maxValue {
		return invalid("invalid value %.100q for %s: expected %s", value, name, expected)
	}
	return nil
}

// accepts reports whether a value has the config's type and range, and describes them.
func (c *config) accepts(value string) (valid bool, expected string) {
	switch c.kind {
	case Int, Long:
		most := int64(math.MaxInt64)
		if c.kind == Int {
			most = math.MaxInt32
		}
		n, err := strconv.ParseInt(value, 10, 64)
		return err == nil && n >= c.min && n <= most, fmt.Sprintf("a whole number from %d to %d", c.min, most)
	case Double:
		ratio, err := strconv.ParseFloat(value, 64)
		return err == nil && ratio >= 0 && ratio <= 1, "a number from 0 to 1"
	case Boolean:
		return strings.EqualFold(value, "true") || strings.EqualFold(value, "false"), "true or false"
	case List:
		other := func(item string) bool { return !slices.Contains(c.choices, strings.TrimSpace(item)) }
		return !slices.ContainsFunc(strings.Split(value, ","), other), "one or more of " + strings.Join(c.choices, ", ")
	}
	return slices.Contains(c.choices, value), "one of " + strings.Join(c.choices, ", ")
}
