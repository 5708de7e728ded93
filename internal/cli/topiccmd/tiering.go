package topiccmd

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// tieringFlags are short for the --set options of tiered storage.
type tieringFlags struct {
	Tiered     *bool   `name:"tiered" help:"Upload sealed segments to the cluster's object store. Retention then covers both tiers."`
	LocalAge   *string `name:"local-retention" placeholder:"DURATION" help:"Time to keep uploads on disk. Implies --tiered."`
	LocalBytes *string `name:"local-retention-bytes" placeholder:"SIZE" help:"Like --local-retention, as a size per partition."`
}

// addTiering adds the flags to the pairs of --set.
func (f tieringFlags) addTiering(set *core.OptionPairs) error {
	limited := f.LocalAge != nil || f.LocalBytes != nil
	enable := f.Tiered == nil || *f.Tiered
	switch {
	case f.Tiered == nil && !limited:
		return nil
	case limited && !enable:
		return core.BadUsage("a local retention has no effect with --tiered=false")
	}
	given, err := set.Options()
	if err != nil {
		return err
	}
	for _, flag := range []struct {
		name, key string
		text      *string
		parse     func(string) (string, error)
	}{
		{"--tiered", wire.OptRemoteStorage, new(strconv.FormatBool(enable)), func(text string) (string, error) { return text, nil }},
		{"--local-retention", wire.OptLocalRetentionMs, f.LocalAge, parseLocalAge},
		{"--local-retention-bytes", wire.OptLocalRetentionBytes, f.LocalBytes, parseLocalBytes},
	} {
		if flag.text == nil {
			continue
		}
		value, err := flag.parse(*flag.text)
		if err != nil {
			return core.BadUsage("%s: %v", flag.name, err)
		}
		if other, twice := given.Get(flag.key); twice && other.String() != value {
			return core.BadUsage("%s contradicts --set %s", flag.name, flag.key)
		}
		*set = append(*set, flag.key+"="+value)
	}
	return nil
}

// checkStrayValue refuses "--tiered false", which would enable tiering and name the topic "false".
func (f tieringFlags) checkStrayValue(name core.NewName) error {
	if on, err := units.ParseBool(string(name)); err == nil && f.Tiered != nil {
		return core.BadUsage("%q would become the topic's name; write --tiered=%t", name, on)
	}
	return nil
}

// sameAsTotal is the value of a local limit that follows the topic's retention, which is the most that can stay local.
const sameAsTotal = "-2"

func parseLocalAge(text string) (string, error) {
	if us, err := units.ParseDuration(text); err == nil {
		return strconv.FormatUint(us/1000, 10), nil
	}
	_, err := units.ParseExpiry([]string{text}) // unlimited or server_default
	return sameAsTotal, err
}

func parseLocalBytes(text string) (string, error) {
	if n, err := units.ParseSize(text); err == nil && n <= math.MaxInt64 {
		return strconv.FormatUint(n, 10), nil
	}
	_, err := units.ParseSizeLimit(text)
	return sameAsTotal, err
}

// explainTiering finds out why options were refused for a topic that is or would be tiered, since the reply has only an error code. was is
// nil for a new topic.
func explainTiering(inv *core.Invocation, err error, stream core.Ident, was *wire.TopicDetails, sent wire.Options) error {
	if !errors.Is(err, wire.ErrInvalidOptionValue) {
		return err
	}
	before := retentionOf(inv, stream, was)
	if conflict, ok := errors.AsType[*wire.Refusal](topicconfig.CheckTiering(before, sent)); ok {
		return errors.New(conflict.Reason)
	}
	if before.Tiered() || !metadata.EnablesTiering(sent) {
		return err
	}
	if others, _ := inv.Conn.TieredTopics(inv.Ctx); len(others) > 0 { // only the first tiered topic has the store checked
		return err
	}
	switch store, lookup := inv.Conn.ObjectStore(inv.Ctx); {
	case lookup != nil:
		return fmt.Errorf(`%w; the object store may be unusable, which "whippet tier status" shows to a user with read_servers`, err)
	case store.Error != "":
		return fmt.Errorf("tiered storage is not available: %s", store.Error)
	}
	return err
}

// retentionOf returns a topic with the settings and limits of t, as far as the user may read them, or with the defaults if t is nil.
func retentionOf(inv *core.Invocation, stream core.Ident, t *wire.TopicDetails) *metadata.Topic {
	out := &metadata.Topic{Config: wire.DefaultTopicOptions()}
	if t == nil {
		return out
	}
	if out.Kafka.Settings = t.Options.Clone(); t.MessageExpiry != 0 {
		out.Config.MessageExpiry = t.MessageExpiry
	}
	if k, err := inv.Conn.KafkaTopicOf(inv.Ctx, stream.Name(), t.Name); err == nil {
		if i := slices.IndexFunc(k.Configs, func(c wire.KafkaConfig) bool { return c.Name == metadata.KafkaRetentionBytes }); i >= 0 {
			out.Kafka.Settings = out.Kafka.Settings.Set(metadata.KafkaRetentionBytes, wire.StringValue(k.Configs[i].Value))
		}
	}
	return out
}
