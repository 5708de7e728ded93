package topiccmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// Cmd groups the commands about topics.
type Cmd struct {
	Create topicCreateCmd `cmd:"" name:"create" aliases:"c" help:"Create a topic."`
	Delete topicDeleteCmd `cmd:"" name:"delete" aliases:"d" help:"Delete topics with all their records."`
	Update topicUpdateCmd `cmd:"" name:"update" pins:"" aliases:"u" help:"Change a topic's name, retention, size limit, replication factor or other options."`
	Get    topicGetCmd    `cmd:"" name:"get" aliases:"g" help:"Show a topic."`
	List   topicListCmd   `cmd:"" name:"list" aliases:"l,ls" help:"List the topics."`
	Purge  topicPurgeCmd  `cmd:"" name:"purge" aliases:"p" help:"Delete all messages of a topic. Offsets continue."`

	Describe      topicDescribeCmd      `cmd:"" name:"describe" help:"Show configs, leaders, replicas and offsets."`
	AlterConfig   topicAlterConfigCmd   `cmd:"" name:"alter-config" help:"Change a topic's configs or replication factor."`
	AddPartitions topicAddPartitionsCmd `cmd:"" name:"add-partitions" help:"Add partitions to a topic."`
	TrimPrefix    topicTrimCmd          `cmd:"" name:"trim-prefix" pins:"" aliases:"trim" help:"Delete a topic's records before an offset."`

	Produce topicProduceCmd `cmd:"" name:"produce" help:"Send the lines of standard input as records."`
	Consume topicConsumeCmd `cmd:"" name:"consume" help:"Print records, alone or as a member of a group."`
}

// topicLimits are what create and update both take.
type topicLimits struct {
	Compression string   `arg:"" optional:"" name:"compression" default:"none" help:"none or gzip. This is only a hint for clients and compresses nothing. To make the server compress, use --set compression.type=zstd or lz4."`
	Expiry      []string `arg:"" optional:"" name:"expiry" help:"Retention time, such as 7d or 1day 2h; unlimited; or server_default. Messages that a consumer has not read are kept longer (see the server setting data_maintenance.messages.keep_unread_for)."`
	Retention   *string  `name:"retention" placeholder:"DURATION" help:"How long messages are kept, such as 7d or 12h, or unlimited. Same as the expiry argument."`
	MaxSize     string   `name:"max-topic-size" short:"m" default:"server_default" placeholder:"SIZE" help:"Retention size, such as 15GB; unlimited; or server_default. Messages that a consumer has not read are kept beyond this limit."`
}

func (l topicLimits) parse() (c wire.CompressionAlgorithm, expiry, size uint64, err error) {
	switch strings.ToLower(l.Compression) {
	case "none":
		c = wire.CompressionNone
	case "gzip":
		c = wire.CompressionGzip
	case "zstd", "lz4":
		return 0, 0, 0, core.BadUsage("invalid compression %q: this argument is a hint for clients, none or gzip. "+
			"To make the server compress, use --set %s=%[1]s", l.Compression, wire.OptCompressionType)
	default:
		return 0, 0, 0, core.BadUsage("invalid compression %q: expected none or gzip. To set the retention time, use --retention 7days",
			l.Compression)
	}
	if expiry, err = l.expiry(); err != nil {
		return 0, 0, 0, err
	}
	if size, err = units.ParseSizeLimit(l.MaxSize); err != nil {
		return 0, 0, 0, core.BadUsage("--max-topic-size: %v", err)
	}
	return c, expiry, size, nil
}

// expiry parses --retention or the expiry argument.
func (l topicLimits) expiry() (uint64, error) {
	words, flag := l.Expiry, ""
	if l.Retention != nil {
		if len(words) > 0 {
			return 0, core.BadUsage("--retention and the expiry argument are mutually exclusive")
		}
		words, flag = []string{*l.Retention}, "--retention: "
	}
	expiry, err := units.ParseExpiry(words)
	if err != nil {
		return 0, core.BadUsage("%s%v", flag, err)
	}
	return expiry, nil
}

// checkRetention refuses a --retention that rounds to 0, which the protocol reads as "not set".
func (l topicLimits) checkRetention() error {
	if l.Retention == nil {
		return nil
	}
	if us, err := units.ParseDuration(*l.Retention); err == nil && us == 0 {
		return core.BadUsage("--retention %s is shorter than the minimum of 1us; to keep messages forever, use --retention unlimited",
			*l.Retention)
	}
	return nil
}

type topicCreateCmd struct {
	Stream     core.Ident   `arg:"" name:"stream" help:"Kafka topic name; or, if a name follows, stream ID or name."`
	ID         *uint32      `name:"topic-id" short:"t" hidden:"" help:"Ignored: the server assigns IDs."`
	Name       core.NewName `arg:"" optional:"" name:"name" help:"Topic name in the stream."`
	Partitions *uint32      `arg:"" optional:"" name:"partitions" help:"Number of partitions, 0 to 1000."`

	PartitionsFlag *int32           `name:"partitions" placeholder:"N" help:"Number of partitions; also -p N. Default: the server's kafka.default_partitions."`
	Replicas       *int32           `name:"replicas" short:"r" placeholder:"N" help:"Replication factor. Default: three, or all nodes if there are fewer."`
	Configs        core.OptionPairs `name:"topic-config" short:"c" aliases:"config" sep:"none" placeholder:"KEY=VALUE" help:"Set a config, such as retention.ms=7d or cleanup.policy=compact. Repeatable."`
	IfNotExists    bool             `name:"if-not-exists" help:"Succeed if the topic exists, unless it is less durable than this command asks for."`
	DryRun         bool             `name:"dry-run" aliases:"dry" help:"Check the topic without creating it."`
	topicsFlag     `embed:""`

	topicLimits      `embed:""`
	factorFlag       `embed:""`
	tieringFlags     `embed:""`
	Durability       string           `name:"durability" enum:"replicated,persisted,server_default" default:"server_default" help:"When a write is acknowledged: persisted (flushed to disk by a majority) or replicated (only received, which sets write.caching=true). Default: persisted, unless the server has cluster.default_write_caching."`
	OffsetDurability string           `name:"consumer-offset-durability" enum:"replicated,persisted,server_default" default:"server_default" help:"With persisted, a topic with write.caching still flushes the commits of Iggy's consumers."`
	Set              core.OptionPairs `name:"set" sep:"none" placeholder:"KEY=VALUE" help:"Set any other topic option (see \"whippet options topic\") or Kafka config. Repeatable."`
}

// Run creates the topic.
func (c *topicCreateCmd) Run(inv *core.Invocation) error {
	byKafkaName, err := c.readArguments()
	if err = cmp.Or(err, c.checkRetention(), c.checkStrayValue(c.Name), c.addTiering(&c.Set)); err != nil {
		return err
	}
	options, err := c.Set.Options()
	if err == nil {
		options, err = c.addFactor(options)
	}
	if err != nil {
		return err
	}
	if hint, set := options.Get(wire.OptCompression); set && c.Compression == "none" {
		c.Compression = hint.String()
	}
	compression, expiry, size, err := c.parse()
	if err != nil {
		return err
	}
	if _, set := options.Get(wire.OptMessageExpiry); set && c.Retention != nil {
		return core.BadUsage("--retention and --set %s are mutually exclusive", wire.OptMessageExpiry)
	}
	if _, set := options.Get(wire.OptWriteCaching); set && c.cachesWrites() {
		return core.BadUsage("--durability replicated sets %s: give only one", wire.OptWriteCaching)
	}
	options = c.options(alignSegmentSize(inv, options), compression, expiry, size)
	if byKafkaName {
		if len(c.Topics) == 0 {
			c.Topics = nameList{c.Stream.Typed}
		}
		return c.createByKafkaNames(inv, options)
	}
	return c.createInStream(inv, options, compression, expiry, size)
}

// createInStream creates the topic that a stream and a name denote.
func (c *topicCreateCmd) createInStream(
	inv *core.Invocation, all wire.Options, compression wire.CompressionAlgorithm, expiry, size uint64,
) error {
	options, configs, err := topicconfig.SplitCreate(all)
	if err != nil {
		return core.BadUsage("%v", err)
	}
	what := fmt.Sprintf("topic with name: %s, ID auto incremented, partitions count: %d, compression algorithm: %s, "+
		"message expiry: %s, max topic size: %s in stream with ID: %s",
		c.Name, *c.Partitions, compression, units.Expiry(expiry), units.SizeLimit(size), c.Stream)
	inv.Out.Executing("create %s", what)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	if err := canConfigure(inv, conn, configs); err != nil {
		return err
	}
	if c.cachesWrites() && !lookup.HasExtendedOptions(inv.Ctx, conn) { // Iggy's server takes the durability literally
		options = options.Delete(wire.OptWriteCaching)
	}
	partitions := *c.Partitions
	if partitions == 0 {
		partitions = client.NoPartitions
	}
	t, err := conn.CreateTopic(inv.Ctx, c.Stream.Name(), string(c.Name), client.TopicConfig{Partitions: partitions, Options: options})
	if err != nil {
		err = explainTiering(inv, err, c.Stream, nil, options)
		return core.Failed(explainFactor(inv.Ctx, conn, explainCreateOptions(err, options)), "create topic %q in stream %s", c.Name, c.Stream)
	}
	if len(configs) > 0 {
		if _, err := applyConfigs(inv, c.Stream.Name(), string(c.Name), configs, false); err != nil {
			return fmt.Errorf("topic %s/%s was created, but without its Kafka configs: %w", c.Stream, c.Name, err)
		}
		if t, err = conn.Topic(inv.Ctx, c.Stream.Name(), string(c.Name)); err != nil {
			return core.Failed(err, "get the new topic %s/%s", c.Stream, c.Name)
		}
	}
	if inv.Out.Terse && compression == wire.CompressionGzip && serverCompression(options) == metadata.NoCompression {
		inv.Warn("gzip is only a hint for clients; %s", metadata.UseServerCompression)
	}
	WarnOfFactor(inv, fmt.Sprintf("%s/%s", c.Stream, c.Name), factorIn(t.Options))
	inv.Out.Result(viewTopicDetails(t),
		fmt.Sprintf("Created topic %s/%s (%s)", c.Stream, c.Name, render.Plural(*c.Partitions, "partition")),
		"T%s created", what[1:])
	return nil
}

// alignSegmentSize rounds a size such as 10MB to one that the server accepts. It rounds down, so that the segment still fits
// into a topic of the same size.
func alignSegmentSize(inv *core.Invocation, o wire.Options) wire.Options {
	v, _ := o.Get(wire.OptSegmentSize)
	size, err := v.AsUint64()
	if v.Kind == wire.KindString {
		size, err = units.ParseSize(string(v.Data))
	}
	aligned := size - size%wire.SegmentSizeMultiple
	if err != nil || aligned == size || aligned < wire.MinSegmentSize || aligned > wire.MaxSegmentSize {
		return o
	}
	inv.Warn("%s is rounded down to %d bytes, a multiple of %d", wire.OptSegmentSize, aligned, wire.SegmentSizeMultiple)
	return o.Set(wire.OptSegmentSize, wire.Uint64Value(aligned))
}

// options adds what has a flag of its own to the options of --set.
func (c *topicCreateCmd) options(o wire.Options, compression wire.CompressionAlgorithm, expiry, size uint64) wire.Options {
	o = limitOptions(o, compression, expiry, size)
	for key, value := range map[string]string{
		wire.OptDurability: c.Durability, wire.OptConsumerOffsetDurability: c.OffsetDurability,
	} {
		if value != "server_default" {
			o = o.Set(key, wire.StringValue(value))
		}
	}
	if c.cachesWrites() {
		o = o.Set(wire.OptWriteCaching, wire.StringValue("true"))
	}
	return o
}

// cachesWrites reports whether --durability asks for write caching. The option of that name is only a minimum.
func (c *topicCreateCmd) cachesWrites() bool {
	return c.Durability == wire.DurabilityReplicated.String()
}

// limitOptions adds the limits that are not left to the server.
func limitOptions(o wire.Options, compression wire.CompressionAlgorithm, expiry, size uint64) wire.Options {
	o = o.Set(wire.OptCompression, wire.StringValue(compression.String()))
	if expiry != units.ServerDefault {
		o = o.Set(wire.OptMessageExpiry, wire.Uint64Value(expiry))
	}
	if size != units.ServerDefault {
		o = o.Set(wire.OptMaxTopicSize, wire.Uint64Value(size))
	}
	return o
}

type topicUpdateCmd struct {
	core.TopicArgs    `embed:""`
	Name              core.NewName `arg:"" optional:"" name:"name" help:"New name. Default: the current name."`
	topicLimits       `embed:""`
	MessageExpiry     *string `name:"message-expiry" short:"e" placeholder:"DURATION" help:"Same as --retention."`
	factorFlag        `embed:""`
	tieringFlags      `embed:""`
	core.UpdateFlags  `embed:""`
	review.LimitFlags `embed:""`
}

// checkName rejects a limit that was given as the new name, which would rename the topic by accident.
func (c *topicUpdateCmd) checkName() error {
	name, limit := string(c.Name), ""
	if name == c.Topic.String() || c.Compression != "none" || len(c.Expiry) > 0 || strings.Trim(name, "0123456789") == "" {
		return nil
	}
	if _, err := units.ParseSizeLimit(name); err == nil {
		limit = "--max-topic-size " + name
	}
	if _, err := units.ParseExpiry([]string{name}); err == nil {
		limit = "none " + name
	}
	if slices.Contains([]string{"none", "gzip"}, strings.ToLower(name)) {
		limit = name
	}
	if limit == "" {
		return nil
	}
	topic := localnode.Quote(c.Topic.String())
	same := topic
	if _, numeric := c.Topic.Number(); numeric {
		same = "NAME"
	}
	return core.BadUsage("%q would become the topic's new name. To keep the name, run: whippet topic update %s %s %s %s",
		name, localnode.Quote(c.Stream.String()), topic, same, limit)
}

// topicChanges describes what an update has changed.
func topicChanges(inv *core.Invocation, was, is *wire.TopicDetails, configs []apijson.KafkaConfig) string {
	var list []string
	if len(configs) > 0 {
		list = append(list, configChangeText(configs))
	}
	if was.Name != is.Name {
		list = append(list, "renamed to "+is.Name)
	}
	for _, limit := range [][3]string{
		{"compression algorithm", was.Compression.String(), is.Compression.String()},
		{"message expiry", expiryText(inv, was.MessageExpiry), expiryText(inv, is.MessageExpiry)},
		{"max topic size", units.SizeLimit(was.MaxTopicSize), units.SizeLimit(is.MaxTopicSize)},
		{"replication factor", factorText(was), factorText(is)},
	} {
		if limit[1] != limit[2] {
			list = append(list, fmt.Sprintf("%s is %s now, was %s", limit[0], limit[2], limit[1]))
		}
	}
	for _, o := range is.Options {
		listed := slices.ContainsFunc(configs, func(c apijson.KafkaConfig) bool { return c.Name == o.Key })
		textual := metadata.IsSetting(o.Key) || o.Key == metadata.OptKafkaName
		if old, _ := was.Options.Get(o.Key); !listed && textual && string(old.Data) != string(o.Value.Data) {
			list = append(list, fmt.Sprintf("%s is %s now", o.Key, o.Value.Data))
		}
	}
	if len(list) == 0 {
		return "nothing to change"
	}
	return strings.Join(list, "; ")
}

// checkExpiryFlags refuses expiry flags that conflict or would have no effect.
func (c *topicUpdateCmd) checkExpiryFlags() error {
	if err := c.checkRetention(); err != nil {
		return err
	}
	if expiry, err := c.expiry(); err == nil && c.Retention != nil && expiry == units.ServerDefault {
		return core.BadUsage("--retention %s would change nothing; to restore the default, use --reset %s", *c.Retention, wire.OptMessageExpiry)
	}
	if c.MessageExpiry != nil && c.Retention != nil {
		return core.BadUsage("--message-expiry and --retention are mutually exclusive")
	}
	if c.MessageExpiry != nil && c.Name != "" { // it may be meant as a part of the duration
		return core.BadUsage(`unexpected argument %q: write a duration as --message-expiry "1day 1hour", and rename with --name`, c.Name)
	}
	return nil
}

// Run changes the topic; server_default keeps what is set.
func (c *topicUpdateCmd) Run(inv *core.Invocation) error {
	released := inv.Name == core.IggyName
	if err := cmp.Or(c.checkExpiryFlags(), c.checkStrayValue(c.Name), c.addTiering(&c.Set)); err != nil {
		return err
	}
	c.Retention = cmp.Or(c.Retention, c.MessageExpiry)
	if c.Name == "" && c.Rename == "" && len(c.Set)+len(c.Reset) == 0 && c.Retention == nil && c.Factor == nil &&
		!inv.Given["max-topic-size"] {
		return inv.NothingToUpdate("a new name, --retention, --max-topic-size, --replication-factor, --set or --reset")
	}
	if err := c.checkName(); err != nil && !released {
		return err
	}
	compression, expiry, size, err := c.parse()
	if err != nil {
		return err
	}
	keepCompression := c.Name == ""
	options := limitOptions(nil, compression, expiry, size).Delete(wire.OptCompression)
	if options, err = c.addFactor(options); err != nil {
		return err
	}
	configs, err := c.TakeConfigs(options)
	if err != nil {
		return err
	}
	if c.Name, options, err = c.Resolve(wire.ScopeTopic, c.Name, options); err != nil {
		return err
	}
	if !keepCompression {
		options = options.Set(wire.OptCompression, wire.StringValue(compression.String()))
	}
	what := fmt.Sprintf("topic with ID: %s with new name: %s, updated compression algorithm: %s, "+
		"message expiry: %s, max topic size: %s in stream with ID: %s",
		c.Topic, c.Name, compression, units.Expiry(expiry), units.SizeLimit(size), c.Stream)
	if !released {
		what = c.TopicArgs.String()
	}
	inv.Out.Executing("update %s", what)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	was, wasErr := conn.Topic(inv.Ctx, c.Stream.Name(), c.Topic.Name())
	if c.Name == "" { // only the flags change anything
		if wasErr != nil {
			return core.Failed(wasErr, "update %s", c.TopicArgs)
		}
		c.Name = core.NewName(was.Name)
	}
	if _, err := applyConfigs(inv, c.Stream.Name(), c.Topic.Name(), configs, true); err != nil {
		return core.Failed(err, "update %s", c.TopicArgs)
	}
	if err := c.reviewLimits(inv, options, configs); err != nil {
		return err
	}
	if _, pins := options.Get(metadata.OptKafkaName); pins || wasErr != nil || was.Name != string(c.Name) {
		defer review.WatchKafkaNames(inv, c.Stream, c.Topic)()
	}
	if err := review.Override(inv.Ctx, c.Force, func(ctx context.Context) error {
		return conn.UpdateTopic(ctx, c.Stream.Name(), c.Topic.Name(), string(c.Name), options)
	}); err != nil {
		if wasErr == nil {
			err = explainOptionConflict(explainTiering(inv, err, c.Stream, was, options), options, was.Options)
		}
		return core.Failed(explainFactor(inv.Ctx, conn, review.ExplainTopicRename(err)), "update %s", c.TopicArgs)
	}
	if c.Topic.IsName() && c.Topic.String() != string(c.Name) {
		inv.Unpin()
	}
	configured, err := applyConfigs(inv, c.Stream.Name(), string(c.Name), configs, false)
	if err != nil {
		return core.Failed(err, "set the Kafka configs of %s", c.TopicArgs)
	}
	WarnOfFactor(inv, c.Path(), factorIn(options))
	changed := ""
	if is, err := conn.Topic(inv.Ctx, c.Stream.Name(), string(c.Name)); !released && errors.Join(wasErr, err) == nil {
		changed = ": " + topicChanges(inv, was, is, configured)
	}
	inv.Out.Result(core.Updated{Updated: true, Stream: c.Stream.String(), Topic: c.Topic.String(), Name: string(c.Name)},
		"Updated topic "+c.Path()+changed,
		"T%s updated%s", what[1:], changed)
	return nil
}

type topicGetCmd struct {
	core.TopicArgs `embed:""`
}

// Run shows the topic. If a partition is unavailable, it shows the topic without the consumers that delay retention, and fails.
func (c *topicGetCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("get topic with ID: %s from stream with ID: %s", c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	t, err := conn.Topic(inv.Ctx, c.Stream.Name(), c.Topic.Name())
	if errors.Is(err, client.ErrNotFound) {
		inv.Out.NotFound("Topic "+c.Path(), "Topic with ID: %s in stream %s was not found", c.Topic, c.Stream)
		return nil
	}
	if err != nil {
		return core.Failed(err, "get %s", c.TopicArgs)
	}
	hintLabel := "Compression"
	if inv.Out.Terse {
		hintLabel = "Compression hint"
	}
	rows := [][]string{
		{"Topic id", strconv.FormatUint(uint64(t.ID), 10)},
		{"Created", inv.Times.UTC(t.CreatedAt)},
		{"Topic name", t.Name},
		{"Topic size", units.Size(t.SizeBytes)},
		{hintLabel, t.Compression.String()},
		{"Message expiry", expiryText(inv, t.MessageExpiry)},
		{"Max topic size", units.SizeLimit(t.MaxTopicSize)},
		{inv.Out.StoredTitle("Topic message count"), strconv.FormatUint(t.MessagesCount, 10)},
		{"Partitions count", strconv.FormatUint(uint64(t.PartitionsCount), 10)},
	}
	if inv.Out.Terse { // scripts get the rows of Iggy's CLI, and the options with --json
		rows = append(rows, DurabilityRows(&t.Topic)...)
		if policy, set := t.Options.Get(wire.OptCleanupPolicy); set {
			rows = append(rows, []string{"Cleanup policy", policy.String()})
		}
		rows = append(rows, []string{"Server compression", serverCompression(t.Options)})
	}
	view := viewTopicDetails(t)
	if inv.Out.Terse || inv.Out.JSON {
		more, err := view.addKafkaView(inv.Ctx, conn, c.TopicArgs)
		if err != nil {
			return err
		}
		rows = append(rows, more...)
	}
	placement, err := topicPlacement(inv.Ctx, conn, c.Stream.Name(), c.Topic.Name())
	if err != nil {
		return core.Failed(err, "get the replicas of %s", c.TopicArgs)
	}
	if placement != nil {
		view.addPlacement(placement)
		if inv.Out.Terse {
			rows = append(rows, placementRows(placement)...)
		}
	}
	held, heldErr := lookup.HeldBack(inv.Ctx, conn, c.TopicArgs)
	view.Held = held
	for _, h := range held {
		rows = append(rows, []string{"Held back", h.String()})
	}
	inv.Out.Details("Property", "Value", rows, view)
	if len(held) > 0 {
		inv.Out.Line("Messages that Iggy consumers or queues have not finished are kept beyond the retention limits; see the server setting %s.",
			"data_maintenance.messages.keep_unread_for")
	}
	return heldErr
}

// DurabilityRows returns the durabilities that are in effect for a topic, if the server reports any.
func DurabilityRows(t *wire.Topic) [][]string {
	if _, reported := slices.Concat(t.Options, t.Derived).Get(wire.OptDurability); !reported {
		return nil
	}
	return [][]string{{"Durability", t.Durability().String()}, {"Offset durability", t.ConsumerOffsetDurability().String()}}
}

// expiryText writes a topic's expiry, where a reply's 0 means never.
func expiryText(inv *core.Invocation, us uint64) string {
	if us == 0 {
		us = units.Unlimited
	}
	if inv.Out.Terse && us != units.Unlimited {
		return units.DurationInDays(us)
	}
	return units.Expiry(us)
}

type topicListCmd struct {
	Stream         core.Ident `arg:"" optional:"" name:"stream" help:"Stream ID or name. Default: all topics, by their Kafka names."`
	core.RegexFlag `embed:""`
	core.ListMode  `embed:""`
}

// Run lists the topics.
func (c *topicListCmd) Run(inv *core.Invocation) error {
	if c.Stream.Typed == "" {
		return listKafkaTopics(inv, c.Regex, c.List())
	}
	inv.Out.Executing("list topics from stream with ID: %s in %s mode", c.Stream, c.Mode)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	topics, err := conn.Topics(inv.Ctx, c.Stream.Name())
	if err != nil {
		lookup.ListDespiteLoss(inv, conn, err, &c.Stream, c.List())
		return core.Failed(err, "list the topics of stream %s", c.Stream)
	}
	if len(topics) == 0 && !inv.Out.JSON && !inv.Out.Quiet {
		if _, err := conn.Stream(inv.Ctx, c.Stream.Name()); errors.Is(err, client.ErrNotFound) { // the protocol lists none of such a stream
			_, _ = fmt.Fprintf(inv.Stderr, "Stream %s not found. Run \"whippet stream list\" to see what exists.\n",
				output.Escape(c.Stream.String()))
			if inv.Out.Terse {
				inv.Out.Line("To select topics by name, use --regex PATTERN.")
				return nil
			}
		}
	}
	views := make([]render.TopicView, 0, len(topics))
	codecLabel := "Compression"
	if inv.Out.Terse { // scripts get the column of Iggy's CLI, which is only a hint
		codecLabel = "Server Compression"
	}
	var rows [][]string
	for _, t := range topics {
		views = append(views, render.TopicOf(t))
		codec := t.Compression.String()
		if inv.Out.Terse {
			codec = serverCompression(t.Options)
		}
		rows = append(rows, []string{
			strconv.FormatUint(uint64(t.ID), 10), inv.Times.UTC(t.CreatedAt), t.Name, units.Size(t.SizeBytes),
			units.SizeLimit(t.MaxTopicSize), codec, expiryText(inv, t.MessageExpiry),
			strconv.FormatUint(t.MessagesCount, 10), strconv.FormatUint(uint64(t.PartitionsCount), 10),
		})
	}
	inv.Out.Sheet(output.Sheet{
		Header: []string{
			"ID", "Created", "Name", "Size (B)", "Max Topic Size (B)", codecLabel, "Message Expiry (s)",
			inv.Out.StoredTitle("Messages Count"), "Partitions Count",
		},
		Rows: rows, Doc: views, List: c.List(),
	})
	return nil
}

type topicPurgeCmd struct {
	core.TopicArgs     `embed:""`
	review.ConfirmFlag `embed:""`
	review.SchemasFlag `embed:""`
}

// Run empties the topic.
func (c *topicPurgeCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("purge topic with ID: %s in stream with ID: %s", c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	review.WarnOfDroppedSchedules(inv, c.Stream, c.Topic, review.AllRecords)
	if err := c.ConfirmTopic(inv, "Purge", c.TopicArgs); err != nil {
		return err
	}
	if err := review.Override(inv.Ctx, c.Force, func(ctx context.Context) error {
		return conn.PurgeTopic(ctx, c.Stream.Name(), c.Topic.Name())
	}); err != nil {
		return core.Failed(err, "purge %s", c.TopicArgs)
	}
	inv.Out.Result(core.Purged{Purged: true, Stream: c.Stream.String(), Topic: c.Topic.String()},
		"Purged topic "+c.Path(),
		"Topic with ID: %s in stream with ID: %s purged", c.Topic, c.Stream)
	return nil
}

// reviewLimits covers both requests of the update.
func (c *topicUpdateCmd) reviewLimits(inv *core.Invocation, options wire.Options, configs []wire.ConfigChange) error {
	if !review.ConfigsMayDelete(configs) && !slices.ContainsFunc(options,
		func(o wire.Option) bool { return review.MayDelete(o.Key, o.Value.String()) }) {
		return nil
	}
	t, err := inv.Conn.KafkaTopicOf(inv.Ctx, c.Stream.Name(), c.Topic.Name())
	if errors.Is(err, client.ErrNotFound) {
		return core.Failed(err, "update %s", c.TopicArgs)
	} else if err != nil {
		return c.AcceptLosses(inv, review.UnknownLoss(c.Path(), err))
	}
	var first *apijson.Deletion
	if len(options) > 0 && len(configs) > 0 { // retention may run between the two
		first = review.PreviewLoss(inv, t.Name, wire.Preview{}, options, nil).Deletion
	}
	loss := review.PreviewLoss(inv, t.Name, wire.Preview{}, options, configs)
	if errors.Is(loss.Cause, wire.ErrInvalidTopicSize) { // with its code, as the update itself would report it
		return core.Failed(wire.ErrInvalidTopicSize, "update %s", c.TopicArgs)
	}
	if _, invalid := errors.AsType[*wire.Refusal](loss.Cause); invalid || errors.Is(loss.Cause, wire.ErrUnauthorized) {
		return core.Failed(loss.Cause, "update %s", c.TopicArgs)
	}
	if first != nil && loss.Deletion != nil && first.Records > loss.Deletion.Records {
		loss.Deletion = first
		loss.Deletion.Summary += " That happens before " + configs[0].Name + " takes effect; to avoid it, set that config first."
	}
	loss.Topic = c.Path()
	return c.AcceptLosses(inv, loss)
}
