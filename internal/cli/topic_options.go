package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// hasExtendedOptions reports whether the server has the topic options that protocol 0.11 does not list. They were released together with
// the placement command. The client cannot send that over HTTP, where a later command gives the answer.
func hasExtendedOptions(ctx context.Context, conn *client.Client) bool {
	supported := func(_ any, err error) bool { return err == nil || errors.Is(err, wire.ErrUnauthorized) }
	return supported(conn.Placement(ctx)) || supported(conn.TieredTopics(ctx))
}

// completeTopicCatalog adds the topic options that protocol 0.11 does not list, if the server has them.
func completeTopicCatalog(ctx context.Context, conn *client.Client, listed []wire.OptionSpec) []wire.OptionSpec {
	if !hasExtendedOptions(ctx, conn) {
		return listed
	}
	for _, o := range (metadata.OptionView{}).Catalog(wire.ScopeTopic) {
		if o.Key == metadata.OptReplicationFactor {
			o.Default = nil // it depends on the cluster
		}
		if o.Key != metadata.OptName && !slices.ContainsFunc(listed, func(l wire.OptionSpec) bool { return l.Key == o.Key }) {
			listed = append(listed, o.OptionSpec)
		}
	}
	return listed
}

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
