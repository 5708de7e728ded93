package topiccmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// serverCompression returns the codec with which the server compresses a topic's batches.
func serverCompression(o wire.Options) string {
	if codec, set := o.Get(wire.OptCompressionType); set {
		return codec.String()
	}
	return metadata.NoCompression
}

// explainCreateOptions names the option for which the server refused a new topic. The reply has only an error code.
func explainCreateOptions(err error, sent wire.Options) error {
	check := metadata.CheckCreateOptions(wire.ScopeTopic, sent)
	if option, ok := errors.AsType[*metadata.OptionError](check); ok && errors.Is(err, wire.StatusOf(check)) {
		if hint := metadata.OptionHint(option.Key, wire.StatusOf(check)); hint != "" {
			return fmt.Errorf("%w: %v: %s", err, option, hint)
		}
		return fmt.Errorf("%w: %v", err, option)
	}
	return explainOptionConflict(err, sent, nil)
}

// explainOptionConflict adds the cause to the refusal of options that are valid by themselves. stored are the topic's present options.
func explainOptionConflict(err error, sent, stored wire.Options) error {
	if name, pinned := sent.Get(metadata.OptKafkaName); pinned && errors.Is(err, wire.ErrTopicNameAlreadyExists) {
		return fmt.Errorf("%w, or another topic has the Kafka name %q", err, name.String())
	}
	policy, _ := slices.Concat(sent, stored).Get(wire.OptCleanupPolicy)
	_, expiry := sent.Get(wire.OptMessageExpiry)
	_, size := sent.Get(wire.OptMaxTopicSize)
	if (expiry || size) && errors.Is(err, wire.ErrInvalidOptionValue) && strings.TrimSpace(policy.String()) == "compact" {
		return fmt.Errorf("%w: cleanup.policy=compact turns retention off; for both, add --set cleanup.policy=compact,delete", err)
	}
	return err
}
