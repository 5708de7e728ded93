package topicconfig

import (
	"errors"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The CLI and the HTTP API accept Kafka's configs among a topic's options. Replicas know only some of them as options, so the others
// are taken out and applied as a change of configs.

// Changes converts the changes of a request. Unlike Kafka's API, it refuses to delete an unknown config, which is probably a typo.
func Changes(sent []wire.ConfigChange) ([]Change, error) {
	changes := make([]Change, len(sent))
	for i, c := range sent {
		if !Known(c.Name) {
			return nil, unknown(c.Name)
		}
		changes[i] = Change{Name: c.Name, Op: Op(c.Op), Value: c.Value}
	}
	return changes, nil
}

// isOnlyConfig reports whether a key is that of a config, but not of a topic option.
func isOnlyConfig(key string) bool { return Known(key) && !metadata.IsSetting(key) }

// sameAs names the option that a config sets.
var sameAs = map[string]string{retentionMs: wire.OptMessageExpiry, segmentBytes: wire.OptSegmentSize}

// SplitUpdate takes the configs that are not options out of the options that an update sets and resets. The error is an [*wire.Refusal].
func SplitUpdate(set wire.Options, reset []string) (options wire.Options, resetOptions []string, configs []wire.ConfigChange, err error) {
	// A local limit must not exceed the total one, so the two change in one step.
	isConfig := func(key string) bool {
		total, local := strings.CutPrefix(key, "local.")
		_, totalSet := set.Get(total)
		return isOnlyConfig(key) || local && Known(key) && (totalSet || slices.Contains(reset, total))
	}
	for _, o := range set {
		if !isConfig(o.Key) {
			options = append(options, o)
		} else if err := Check(o.Key, o.Value.String()); err != nil {
			return nil, nil, nil, err
		} else {
			configs = append(configs, wire.ConfigChange{Name: o.Key, Value: o.Value.String()})
		}
	}
	for _, key := range reset {
		if isConfig(key) {
			configs = append(configs, wire.ConfigChange{Op: wire.ConfigDelete, Name: key})
		} else {
			resetOptions = append(resetOptions, key)
		}
	}
	changes, _ := Changes(configs) // all are known
	if err := CheckDurability(changes, options); err != nil {
		return nil, nil, nil, err
	}
	for _, c := range configs {
		if _, set := options.Get(sameAs[c.Name]); sameAs[c.Name] != "" && (set || slices.Contains(resetOptions, sameAs[c.Name])) {
			return nil, nil, nil, invalid("%s and %s are the same setting: give only one", c.Name, sameAs[c.Name])
		}
	}
	return options, resetOptions, configs, nil
}

// anyCluster refuses only what every cluster would: with one replica, every min.insync.replicas is valid.
var anyCluster = Cluster{Factor: 1, Supports: func(metadata.Feature) bool { return true }}

// SplitCreate is [SplitUpdate] for a new topic. It adds the options that the configs imply and that cannot be changed later.
func SplitCreate(all wire.Options) (options wire.Options, configs []wire.ConfigChange, err error) {
	if options, _, configs, err = SplitUpdate(all, nil); err != nil || len(configs) == 0 {
		return options, nil, err
	}
	changes, _ := Changes(configs)        // all are known
	if metadata.EnablesTiering(options) { // so that the limits are compared before the topic exists
		changes = append(changes, Change{Name: metadata.KafkaRemoteStorage, Value: "true"})
	}
	implied, _, err := anyCluster.Create(changes)
	if err != nil {
		return nil, nil, err
	}
	for _, o := range implied.Delete(wire.OptMessageExpiry) { // as an option it would be refused for a compacted topic
		options = options.Set(o.Key, o.Value) // a durability that was sent is only a minimum
	}
	return options, configs, nil
}

// CheckTiering returns an [*wire.Refusal] if the settings or the expiry among a request's options would conflict with a topic's tiering.
func CheckTiering(t *metadata.Topic, sent wire.Options) error {
	after := *t
	after.Kafka.Settings = t.Kafka.Settings.Clone()
	for _, o := range sent {
		if metadata.IsSetting(o.Key) {
			after.Kafka.Settings = after.Kafka.Settings.Set(o.Key, o.Value)
		}
	}
	setExpiry(&after, sent)
	if conflict, ok := errors.AsType[*metadata.OptionError](metadata.CheckTiering(t, &after)); ok {
		return invalid("%s", conflict.Reason)
	}
	return nil
}

// setExpiry gives a topic the expiry among a request's options, if there is one.
func setExpiry(t *metadata.Topic, sent wire.Options) {
	v, _ := sent.Get(wire.OptMessageExpiry)
	expiry, err := v.AsUint64()
	if v.Kind == wire.KindString {
		expiry, err = wire.ParseExpiry(string(v.Data))
	}
	if err == nil && expiry != 0 {
		t.Config.MessageExpiry = expiry
	}
}
