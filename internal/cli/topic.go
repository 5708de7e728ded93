package cli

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
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// topicCmd groups the commands about topics.
type topicCmd struct {
	Create topicCreateCmd `cmd:"" name:"create" aliases:"c" help:"Create a topic."`
	Delete topicDeleteCmd `cmd:"" name:"delete" aliases:"d" help:"Delete topics with all their records."`
	Update topicUpdateCmd `cmd:"" name:"update" aliases:"u" help:"Change a topic's name, retention, size limit, replication factor or other options."`
	Get    topicGetCmd    `cmd:"" name:"get" aliases:"g" help:"Show a topic."`
	List   topicListCmd   `cmd:"" name:"list" aliases:"l,ls" help:"List the topics."`
	Purge  topicPurgeCmd  `cmd:"" name:"purge" aliases:"p" help:"Delete all messages and committed offsets of a topic."`

	Describe      topicDescribeCmd      `cmd:"" name:"describe" help:"Show configs, leaders, replicas and offsets."`
	AlterConfig   topicAlterConfigCmd   `cmd:"" name:"alter-config" help:"Change a topic's configs or replication factor."`
	AddPartitions topicAddPartitionsCmd `cmd:"" name:"add-partitions" help:"Add partitions to a topic."`
	TrimPrefix    topicTrimCmd          `cmd:"" name:"trim-prefix" aliases:"trim" help:"Delete a topic's records before an offset."`

	Produce topicProduceCmd `cmd:"" name:"produce" help:"Send the lines of standard input as records."`
	Consume topicConsumeCmd `cmd:"" name:"consume" help:"Print records, alone or as a member of a group."`
}

// topicLimits are what create and update both take.
type topicLimits struct {
	Compression string   `arg:"" optional:"" name:"compression" default:"none" help:"none or gzip. This is only a hint for clients and compresses nothing. To make the server compress, use --set compression.type=zstd or lz4."`
	Expiry      []string `arg:"" optional:"" name:"expiry" help:"Retention time, such as 7d or 1day 2h; unlimited; or server_default. Messages that an Iggy consumer has not read are kept longer (see the server setting data_maintenance.messages.keep_unread_for); Kafka groups do not delay retention."`
	Retention   *string  `name:"retention" placeholder:"DURATION" help:"How long messages are kept, such as 7d or 12h, or unlimited. Same as the expiry argument."`
	MaxSize     string   `name:"max-topic-size" short:"m" default:"server_default" placeholder:"SIZE" help:"Retention size, such as 15GB; unlimited; or server_default. Messages that an Iggy consumer has not read are kept beyond this limit; Kafka groups do not delay retention."`
}

func (l topicLimits) parse() (c wire.CompressionAlgorithm, expiry, size uint64, err error) {
	switch strings.ToLower(l.Compression) {
	case "none":
		c = wire.CompressionNone
	case "gzip":
		c = wire.CompressionGzip
	case "zstd", "lz4":
		return 0, 0, 0, badUsage("invalid compression %q: this argument is a hint for clients, none or gzip. "+
			"To make the server compress, use --set %s=%[1]s", l.Compression, wire.OptCompressionType)
	default:
		return 0, 0, 0, badUsage("invalid compression %q: expected none or gzip. To set the retention time, use --retention 7days", l.Compression)
	}
	if expiry, err = l.expiry(); err != nil {
		return 0, 0, 0, err
	}
	if size, err = units.ParseSizeLimit(l.MaxSize); err != nil {
		return 0, 0, 0, badUsage("--max-topic-size: %v", err)
	}
	return c, expiry, size, nil
}

// expiry parses --retention or the expiry argument.
func (l topicLimits) expiry() (uint64, error) {
	words, flag := l.Expiry, ""
	if l.Retention != nil {
		if len(words) > 0 {
			return 0, badUsage("--retention and the expiry argument are mutually exclusive")
		}
		words, flag = []string{*l.Retention}, "--retention: "
	}
	expiry, err := units.ParseExpiry(words)
	if err != nil {
		return 0, badUsage("%s%v", flag, err)
	}
	return expiry, nil
}

// checkRetention refuses a --retention that rounds to 0, which the protocol reads as "not set".
func (l topicLimits) checkRetention() error {
	if l.Retention == nil {
		return nil
	}
	if us, err := units.ParseDuration(*l.Retention); err == nil && us == 0 {
		return badUsage("--retention %s is shorter than the minimum of 1us; to keep messages forever, use --retention unlimited", *l.Retention)
	}
	return nil
}

type topicCreateCmd struct {
	Stream     ident   `arg:"" name:"stream" help:"Kafka topic name; or, if a name follows, stream ID or name."`
	ID         *uint32 `name:"topic-id" short:"t" hidden:"" help:"Ignored: the server assigns IDs."`
	Name       newName `arg:"" optional:"" name:"name" help:"Topic name in the stream."`
	Partitions *uint32 `arg:"" optional:"" name:"partitions" help:"Number of partitions, 0 to 1000."`

	PartitionsFlag *int32      `name:"partitions" placeholder:"N" help:"Number of partitions; also -p N. Default: the server's kafka.default_partitions."`
	Replicas       *int32      `name:"replicas" short:"r" placeholder:"N" help:"Replication factor. Default: three, or all nodes if there are fewer."`
	Configs        optionPairs `name:"topic-config" short:"c" aliases:"config" sep:"none" placeholder:"KEY=VALUE" help:"Set a config, such as retention.ms=7d or cleanup.policy=compact. Repeatable."`
	IfNotExists    bool        `name:"if-not-exists" help:"Succeed if the topic exists, unless it is less durable than this command asks for."`
	DryRun         bool        `name:"dry-run" aliases:"dry" help:"Check the topic without creating it."`
	topicsFlag     `embed:""`

	topicLimits      `embed:""`
	factorFlag       `embed:""`
	tieringFlags     `embed:""`
	Durability       string      `name:"durability" enum:"replicated,persisted,server_default" default:"server_default" help:"When a write is acknowledged: persisted (flushed to disk by a majority) or replicated (only received, which sets write.caching=true). Default: persisted, unless the server has cluster.default_write_caching."`
	OffsetDurability string      `name:"consumer-offset-durability" enum:"replicated,persisted,server_default" default:"server_default" help:"With persisted, a topic with write.caching still flushes the commits of Iggy's consumers."`
	Set              optionPairs `name:"set" sep:"none" placeholder:"KEY=VALUE" help:"Set any other topic option (see \"whippet options topic\") or Kafka config. Repeatable."`
}

// Run creates the topic.
func (c *topicCreateCmd) Run(inv *invocation) error {
	byKafkaName, err := c.readArguments()
	if err = cmp.Or(err, c.checkRetention(), c.checkStrayValue(c.Name), c.addTiering(&c.Set)); err != nil {
		return err
	}
	options, err := c.Set.options()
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
		return badUsage("--retention and --set %s are mutually exclusive", wire.OptMessageExpiry)
	}
	if _, set := options.Get(wire.OptWriteCaching); set && c.cachesWrites() {
		return badUsage("--durability replicated sets %s: give only one", wire.OptWriteCaching)
	}
	options = c.options(inv.alignSegmentSize(options), compression, expiry, size)
	if byKafkaName {
		if len(c.Topics) == 0 {
			c.Topics = nameList{c.Stream.text}
		}
		return c.createByKafkaNames(inv, options)
	}
	return c.createInStream(inv, options, compression, expiry, size)
}

// createInStream creates the topic that a stream and a name denote.
func (c *topicCreateCmd) createInStream(
	inv *invocation, all wire.Options, compression wire.CompressionAlgorithm, expiry, size uint64,
) error {
	options, configs, err := topicconfig.SplitCreate(all)
	if err != nil {
		return badUsage("%v", err)
	}
	what := fmt.Sprintf("topic with name: %s, ID auto incremented, partitions count: %d, compression algorithm: %s, "+
		"message expiry: %s, max topic size: %s in stream with ID: %s",
		c.Name, *c.Partitions, compression, units.Expiry(expiry), units.SizeLimit(size), c.Stream)
	inv.out.Executing("create %s", what)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	if err := inv.canConfigure(conn, configs); err != nil {
		return err
	}
	if c.cachesWrites() && !hasExtendedOptions(inv.ctx, conn) { // Iggy's server takes the durability literally
		options = options.Delete(wire.OptWriteCaching)
	}
	partitions := *c.Partitions
	if partitions == 0 {
		partitions = client.NoPartitions
	}
	t, err := conn.CreateTopic(inv.ctx, c.Stream.name(), string(c.Name), client.TopicConfig{Partitions: partitions, Options: options})
	if err != nil {
		err = inv.explainTiering(err, c.Stream, nil, options)
		return failed(explainFactor(inv.ctx, conn, explainCreateOptions(err, options)), "create topic %q in stream %s", c.Name, c.Stream)
	}
	if len(configs) > 0 {
		if _, err := inv.applyConfigs(c.Stream.name(), string(c.Name), configs, false); err != nil {
			return fmt.Errorf("topic %s/%s was created, but without its Kafka configs: %w", c.Stream, c.Name, err)
		}
		if t, err = conn.Topic(inv.ctx, c.Stream.name(), string(c.Name)); err != nil {
			return failed(err, "get the new topic %s/%s", c.Stream, c.Name)
		}
	}
	if inv.out.Terse && compression == wire.CompressionGzip && serverCompression(options) == metadata.NoCompression {
		inv.warn("gzip is only a hint for clients; %s", metadata.UseServerCompression)
	}
	inv.warnOfFactor(fmt.Sprintf("%s/%s", c.Stream, c.Name), factorIn(t.Options))
	inv.out.Result(viewTopicDetails(t),
		fmt.Sprintf("Created topic %s/%s (%s)", c.Stream, c.Name, plural(*c.Partitions, "partition")),
		"T%s created", what[1:])
	return nil
}

// alignSegmentSize rounds a size such as 10MB to one that the server accepts. It rounds down, so that the segment still fits
// into a topic of the same size.
func (inv *invocation) alignSegmentSize(o wire.Options) wire.Options {
	v, _ := o.Get(wire.OptSegmentSize)
	size, err := v.AsUint64()
	if v.Kind == wire.KindString {
		size, err = units.ParseSize(string(v.Data))
	}
	aligned := size - size%wire.SegmentSizeMultiple
	if err != nil || aligned == size || aligned < wire.MinSegmentSize || aligned > wire.MaxSegmentSize {
		return o
	}
	inv.warn("%s is rounded down to %d bytes, a multiple of %d", wire.OptSegmentSize, aligned, wire.SegmentSizeMultiple)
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
	topicArgs     `embed:""`
	Name          newName `arg:"" optional:"" name:"name" help:"New name. Default: the current name."`
	topicLimits   `embed:""`
	MessageExpiry *string `name:"message-expiry" short:"e" placeholder:"DURATION" help:"Same as --retention."`
	factorFlag    `embed:""`
	tieringFlags  `embed:""`
	updateFlags   `embed:""`
	limitFlags    `embed:""`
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
	return badUsage("%q would become the topic's new name. To keep the name, run: whippet topic update %s %s %s %s",
		name, localnode.Quote(c.Stream.String()), topic, same, limit)
}

// changes describes what an update has changed.
func (inv *invocation) changes(was, is *wire.TopicDetails, configs []apijson.KafkaConfig) string {
	var list []string
	if len(configs) > 0 {
		list = append(list, configChangeText(configs))
	}
	if was.Name != is.Name {
		list = append(list, "renamed to "+is.Name)
	}
	for _, limit := range [][3]string{
		{"compression algorithm", was.Compression.String(), is.Compression.String()},
		{"message expiry", inv.expiryText(was.MessageExpiry), inv.expiryText(is.MessageExpiry)},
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
		return badUsage("--retention %s would change nothing; to restore the default, use --reset %s", *c.Retention, wire.OptMessageExpiry)
	}
	if c.MessageExpiry != nil && c.Retention != nil {
		return badUsage("--message-expiry and --retention are mutually exclusive")
	}
	if c.MessageExpiry != nil && c.Name != "" { // Iggy's CLI takes further words as part of the duration
		return badUsage("unexpected argument %q: quote a duration of several words, and rename with --name", c.Name)
	}
	return nil
}

// Run changes the topic; server_default keeps what is set.
func (c *topicUpdateCmd) Run(inv *invocation) error {
	released := inv.Name == iggyName
	if err := cmp.Or(c.checkExpiryFlags(), c.checkStrayValue(c.Name), c.addTiering(&c.Set)); err != nil {
		return err
	}
	c.Retention = cmp.Or(c.Retention, c.MessageExpiry)
	if c.Name == "" && c.Rename == "" && len(c.Set)+len(c.Reset) == 0 && c.Retention == nil && c.Factor == nil &&
		!inv.given["max-topic-size"] {
		return inv.nothingToUpdate("a new name, --retention, --max-topic-size, --replication-factor, --set or --reset")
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
	configs, err := c.takeConfigs(options)
	if err != nil {
		return err
	}
	if c.Name, options, err = c.resolve(wire.ScopeTopic, c.Name, options); err != nil {
		return err
	}
	if !keepCompression {
		options = options.Set(wire.OptCompression, wire.StringValue(compression.String()))
	}
	what := fmt.Sprintf("topic with ID: %s with new name: %s, updated compression algorithm: %s, "+
		"message expiry: %s, max topic size: %s in stream with ID: %s",
		c.Topic, c.Name, compression, units.Expiry(expiry), units.SizeLimit(size), c.Stream)
	if !released {
		what = c.topicArgs.String()
	}
	inv.out.Executing("update %s", what)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	was, wasErr := conn.Topic(inv.ctx, c.Stream.name(), c.Topic.name())
	if c.Name == "" { // only the flags change anything
		if wasErr != nil {
			return failed(wasErr, "update %s", c.topicArgs)
		}
		c.Name = newName(was.Name)
	}
	if _, err := inv.applyConfigs(c.Stream.name(), c.Topic.name(), configs, true); err != nil {
		return failed(err, "update %s", c.topicArgs)
	}
	if err := c.reviewLimits(inv, options, configs); err != nil {
		return err
	}
	if _, pins := options.Get(metadata.OptKafkaName); pins || wasErr != nil || was.Name != string(c.Name) {
		defer inv.watchKafkaNames(c.Stream, c.Topic)()
	}
	if err := conn.UpdateTopic(inv.ctx, c.Stream.name(), c.Topic.name(), string(c.Name), options); err != nil {
		if wasErr == nil {
			err = explainOptionConflict(inv.explainTiering(err, c.Stream, was, options), options, was.Options)
		}
		return failed(explainFactor(inv.ctx, conn, explainTopicRename(err)), "update %s", c.topicArgs)
	}
	if c.Topic.IsName() && c.Topic.String() != string(c.Name) {
		inv.unpin()
	}
	configured, err := inv.applyConfigs(c.Stream.name(), string(c.Name), configs, false)
	if err != nil {
		return failed(err, "set the Kafka configs of %s", c.topicArgs)
	}
	inv.warnOfFactor(c.path(), factorIn(options))
	changed := ""
	if is, err := conn.Topic(inv.ctx, c.Stream.name(), string(c.Name)); !released && errors.Join(wasErr, err) == nil {
		changed = ": " + inv.changes(was, is, configured)
	}
	inv.out.Result(updated{Updated: true, Stream: c.Stream.String(), Topic: c.Topic.String(), Name: string(c.Name)},
		"Updated topic "+c.path()+changed,
		"T%s updated%s", what[1:], changed)
	return nil
}

type topicGetCmd struct {
	topicArgs `embed:""`
}

// Run shows the topic. If a partition is unavailable, it shows the topic without the consumers that delay retention, and fails.
func (c *topicGetCmd) Run(inv *invocation) error {
	inv.out.Executing("get topic with ID: %s from stream with ID: %s", c.Topic, c.Stream)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	t, err := conn.Topic(inv.ctx, c.Stream.name(), c.Topic.name())
	if errors.Is(err, client.ErrNotFound) {
		inv.out.NotFound("Topic "+c.path(), "Topic with ID: %s in stream %s was not found", c.Topic, c.Stream)
		return nil
	}
	if err != nil {
		return failed(err, "get %s", c.topicArgs)
	}
	hintLabel := "Compression"
	if inv.out.Terse {
		hintLabel = "Compression hint"
	}
	rows := [][]string{
		{"Topic id", strconv.FormatUint(uint64(t.ID), 10)},
		{"Created", inv.times.utc(t.CreatedAt)},
		{"Topic name", t.Name},
		{"Topic size", units.Size(t.SizeBytes)},
		{hintLabel, t.Compression.String()},
		{"Message expiry", inv.expiryText(t.MessageExpiry)},
		{"Max topic size", units.SizeLimit(t.MaxTopicSize)},
		{inv.out.StoredTitle("Topic message count"), strconv.FormatUint(t.MessagesCount, 10)},
		{"Partitions count", strconv.FormatUint(uint64(t.PartitionsCount), 10)},
	}
	if inv.out.Terse { // scripts get the rows of Iggy's CLI, and the options with --json
		rows = append(rows, durabilityRows(&t.Topic)...)
		if policy, set := t.Options.Get(wire.OptCleanupPolicy); set {
			rows = append(rows, []string{"Cleanup policy", policy.String()})
		}
		rows = append(rows, []string{"Server compression", serverCompression(t.Options)})
	}
	view := viewTopicDetails(t)
	if inv.out.Terse || inv.out.JSON {
		more, err := view.addKafkaView(inv.ctx, conn, c.topicArgs)
		if err != nil {
			return err
		}
		rows = append(rows, more...)
	}
	placement, err := topicPlacement(inv.ctx, conn, c.Stream.name(), c.Topic.name())
	if err != nil {
		return failed(err, "get the replicas of %s", c.topicArgs)
	}
	if placement != nil {
		view.addPlacement(placement)
		if inv.out.Terse {
			rows = append(rows, placementRows(placement)...)
		}
	}
	held, heldErr := heldBack(inv.ctx, conn, c.topicArgs)
	view.Held = held
	for _, h := range held {
		rows = append(rows, []string{"Held back", h.String()})
	}
	inv.out.Details("Property", "Value", rows, view)
	if len(held) > 0 {
		inv.out.Line("Messages that Iggy consumers or queues have not finished are kept beyond the retention limits; see the server setting %s.",
			"data_maintenance.messages.keep_unread_for")
	}
	return heldErr
}

// durabilityRows returns the durabilities that are in effect for a topic, if the server reports any.
func durabilityRows(t *wire.Topic) [][]string {
	if _, reported := slices.Concat(t.Options, t.Derived).Get(wire.OptDurability); !reported {
		return nil
	}
	return [][]string{{"Durability", t.Durability().String()}, {"Offset durability", t.ConsumerOffsetDurability().String()}}
}

// heldBack are the consumers for which messages are kept that would be gone otherwise.
func heldBack(ctx context.Context, conn *client.Client, t topicArgs) ([]holderView, error) {
	ctx, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	holders, err := conn.Holders(ctx, t.Stream.name(), t.Topic.name())
	if errors.Is(err, wire.ErrInvalidCommand) || err == nil && len(holders) == 0 { // a server of another make does not know
		return nil, nil
	}
	if err != nil {
		return nil, failed(err, "list the consumers that delay retention in %s", t)
	}
	all, err := readers(ctx, conn, t)
	if err != nil {
		return nil, failed(err, "list the consumers of %s", t)
	}
	names := map[wire.Consumer]string{}
	for i := range all {
		names[all[i].Consumer] = all[i].name
	}
	queues, _ := conn.Queues(ctx, t.Stream.name(), t.Topic.name()) // without them, a queue is shown by its number
	for _, q := range queues {
		names[wire.Consumer{Kind: wire.ConsumerQueue, ID: wire.ID(q.HolderID)}] = q.Name
	}
	var views []holderView
	for _, h := range holders {
		views = append(views, viewHolder(h, names[wire.Consumer{Kind: h.Kind, ID: wire.ID(h.ID)}]))
	}
	return views, nil
}

// expiryText writes a topic's expiry, where a reply's 0 means never.
func (inv *invocation) expiryText(us uint64) string {
	if us == 0 {
		us = units.Unlimited
	}
	if inv.out.Terse && us != units.Unlimited {
		return units.DurationInDays(us)
	}
	return units.Expiry(us)
}

type topicListCmd struct {
	Stream    ident `arg:"" optional:"" name:"stream" help:"Stream ID or name. Default: all topics, by their Kafka names."`
	regexFlag `embed:""`
	listMode  `embed:""`
}

// Run lists the topics.
func (c *topicListCmd) Run(inv *invocation) error {
	if c.Stream.text == "" {
		return inv.listKafkaTopics(c.Regex, c.list())
	}
	inv.out.Executing("list topics from stream with ID: %s in %s mode", c.Stream, c.Mode)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	topics, err := conn.Topics(inv.ctx, c.Stream.name())
	if err != nil {
		inv.listDespiteLoss(conn, err, &c.Stream, c.list())
		return failed(err, "list the topics of stream %s", c.Stream)
	}
	if len(topics) == 0 && !inv.out.JSON && !inv.out.Quiet {
		if _, err := conn.Stream(inv.ctx, c.Stream.name()); errors.Is(err, client.ErrNotFound) { // the protocol lists none of such a stream
			_, _ = fmt.Fprintf(inv.Stderr, "Stream %s not found. Run \"whippet stream list\" to see what exists.\n",
				output.Escape(c.Stream.String()))
			if inv.out.Terse {
				inv.out.Line("To select topics by name, use --regex PATTERN.")
				return nil
			}
		}
	}
	views := make([]topicView, 0, len(topics))
	codecLabel := "Compression"
	if inv.out.Terse { // scripts get the column of Iggy's CLI, which is only a hint
		codecLabel = "Server Compression"
	}
	var rows [][]string
	for _, t := range topics {
		views = append(views, viewTopic(t))
		codec := t.Compression.String()
		if inv.out.Terse {
			codec = serverCompression(t.Options)
		}
		rows = append(rows, []string{
			strconv.FormatUint(uint64(t.ID), 10), inv.times.utc(t.CreatedAt), t.Name, units.Size(t.SizeBytes),
			units.SizeLimit(t.MaxTopicSize), codec, inv.expiryText(t.MessageExpiry),
			strconv.FormatUint(t.MessagesCount, 10), strconv.FormatUint(uint64(t.PartitionsCount), 10),
		})
	}
	inv.out.Sheet(output.Sheet{
		Header: []string{
			"ID", "Created", "Name", "Size (B)", "Max Topic Size (B)", codecLabel, "Message Expiry (s)",
			inv.out.StoredTitle("Messages Count"), "Partitions Count",
		},
		Rows: rows, Doc: views, List: c.list(),
	})
	return nil
}

type topicPurgeCmd struct {
	topicArgs   `embed:""`
	confirmFlag `embed:""`
}

// Run empties the topic.
func (c *topicPurgeCmd) Run(inv *invocation) error {
	inv.out.Executing("purge topic with ID: %s in stream with ID: %s", c.Topic, c.Stream)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	inv.warnOfNewTopicID(c.Stream, c.Topic, "A purge restarts the offsets at 0")
	inv.warnOfDroppedSchedules(c.Stream, c.Topic, allRecords)
	if err := c.confirmTopic(inv, "Purge", c.topicArgs); err != nil {
		return err
	}
	if err := conn.PurgeTopic(inv.ctx, c.Stream.name(), c.Topic.name()); err != nil {
		return failed(err, "purge %s", c.topicArgs)
	}
	inv.out.Result(purged{Purged: true, Stream: c.Stream.String(), Topic: c.Topic.String()},
		"Purged topic "+c.path(),
		"Topic with ID: %s in stream with ID: %s purged", c.Topic, c.Stream)
	return nil
}
