package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/internal/base/textfile"
)

// syntaxError adds the position to the parser's error. For Kafka's server.properties, it lists the equivalent keys instead.
func syntaxError(name string, text []byte, err error) error {
	if equivalents := brokerProperties(text); equivalents != "" {
		return fmt.Errorf("%s has Kafka's broker properties, but the configuration must be TOML with Whippet's keys "+
			"(see docs/kafka-guide.md):%s", name, equivalents)
	}
	var de *toml.DecodeError
	if !errors.As(err, &de) {
		return fmt.Errorf("%s: %w", name, err)
	}
	line, column := de.Position()
	return fmt.Errorf("%s:%d:%d: %w", name, line, column, err)
}

// brokerProperties lists the equivalents of the properties in a server.properties file, one per line. It returns "" for any other file.
func brokerProperties(text []byte) string {
	var list strings.Builder
	known := KnownKeys()
	for _, p := range textfile.Properties(text) {
		if _, ours := known[p.Key]; ours || strings.HasPrefix(p.Key, "[") {
			return ""
		}
		if equivalent, ok := kafkaEquivalent(p.Key); ok {
			fmt.Fprintf(&list, "\n  for %s, use %s", p.Key, equivalent)
		}
	}
	return list.String()
}
