package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/whippetmq/whippet/internal/clients/redrive"
	"github.com/whippetmq/whippet/wire"
)

// messageReplayCmd sends dead letters back to the topics that they came from.
type messageReplayCmd struct {
	topicArgs `embed:""`
	ToStream  ident   `name:"to-stream" placeholder:"STREAM" help:"Stream of --to-topic. Default: the stream of the dead-letter topic."`
	ToTopic   ident   `name:"to-topic" placeholder:"TOPIC" help:"Send all records to this topic. Default: the topic that each came from."`
	Consumer  newName `name:"consumer" short:"c" default:"dead-letter-replay" placeholder:"NAME" help:"Consumer whose offsets record the progress (${default})."`
	Count     *uint64 `name:"message-count" short:"m" placeholder:"N" help:"Replay at most N records."`
	DryRun    bool    `name:"dry-run" help:"Show what would be replayed, and change nothing."`

	Partitioner string `name:"partitioner" placeholder:"HASH" help:"How a stored key selects a partition: murmur2, crc32, fnv1a, iggy, original to keep it, or auto (the default) to detect it."`

	compressionFlag `embed:""`
	confirmFlag     `embed:""`
}

// Help is the long description of the command.
func (*messageReplayCmd) Help() string {
	return "Each record is sent to its original topic and partition, without the dead-letter headers and an invalid deliver-at. " +
		"Offsets are committed after each batch, and the next run continues there, so a crash can duplicate up to 2,000 records. " +
		"The dead-letter topic keeps its records. " +
		"Every queue and group of the original topic receives the records again, not only the one that rejected them."
}

// replayView is the result of a replay.
type replayView struct {
	Messages uint64            `json:"messages"`
	DryRun   bool              `json:"dry_run"`
	Topics   map[string]uint64 `json:"topics"` // messages by destination, as stream/topic
}

// Run replays the messages that the topic has now. Those that fail again meanwhile are left for the next run, so the command always ends.
func (c *messageReplayCmd) Run(inv *invocation) error {
	switch {
	case c.ToStream.text != "" && c.ToTopic.text == "":
		return badUsage("--to-stream requires --to-topic")
	case c.Count != nil && *c.Count == 0:
		return badUsage("--message-count must be at least 1")
	}
	if err := checkPartitioner(&c.Partitioner); err != nil && c.Partitioner != redrive.OriginalPartition {
		return err
	}
	conn, _, err := c.connect(inv)
	if err != nil {
		return err
	}
	result, err := c.replayTopic(replayCluster{inv, conn})
	if errors.Is(err, errUnchanged) {
		return err
	}
	if err != nil {
		if result.Records > 0 && !c.DryRun {
			_, _ = fmt.Fprintf(inv.Stderr, "Replayed %s; run the command again to continue.\n", plural(result.Records, "message"))
		}
		return failed(err, "replay topic %s", c.path())
	}
	verb := "Replayed"
	if c.DryRun {
		verb = "Would replay"
	}
	inv.out.Done(replayView{result.Records, c.DryRun, result.Topics}, "%s %s from %s", verb, plural(result.Records, "message"), c.path())
	for _, topic := range slices.Sorted(maps.Keys(result.Topics)) {
		inv.out.Line("  %d to %s", result.Topics[topic], topic)
	}
	return nil
}

func (c *messageReplayCmd) replayTopic(cluster replayCluster) (redrive.Result, error) {
	inv := cluster.inv
	details, err := cluster.conn.Topic(inv.ctx, c.Stream.name(), c.Topic.name())
	if err != nil {
		return redrive.Result{}, err
	}
	cfg := c.replayConfig(cluster, details)
	for id := range cfg.Ends {
		cfg.Ends[id], err = endOf(inv.ctx, cluster.conn, c.topicArgs, uint32(id))
		if err != nil {
			return redrive.Result{}, err
		}
	}
	err = c.review(cluster, cfg)
	if err != nil {
		return redrive.Result{}, err
	}
	return redrive.Run(inv.ctx, cluster, cfg)
}

func (c *messageReplayCmd) replayConfig(cluster replayCluster, letters *wire.TopicDetails) redrive.Config {
	inv := cluster.inv
	cfg := redrive.Config{
		Letters: replayTopicOf(c.topicArgs, letters), Ends: make([]uint64, len(letters.Partitions)), Consumer: string(c.Consumer),
		DryRun: c.DryRun, Partitioner: c.Partitioner,
		Warn: func(text string) { inv.warn("%s", text) },
		OnDestination: func(to redrive.Topic) {
			queues := queueNames(inv.ctx, cluster.conn, argsOfReplayTopic(to))
			if len(queues) > 1 {
				inv.warn("every queue of %s receives the replayed messages: %s", to.Name, strings.Join(queues, ", "))
			}
		},
	}
	if c.Count != nil {
		cfg.Limit = *c.Count
	}
	if c.ToTopic.text != "" {
		to := topicArgs{c.streamArg, c.ToTopic}
		if c.ToStream.text != "" {
			to.Stream = c.ToStream
		}
		cfg.Destination = sync.OnceValues(func() (redrive.Topic, error) { return cluster.lookUp(inv.ctx, to) })
	}
	return cfg
}
