package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/internal/protocol/keyhash"
	"github.com/whippetmq/whippet/wire"
)

// replayPoll is the number of dead letters that one poll asks for.
const replayPoll = 100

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
		"Its offset is committed after the send is acknowledged, and the next run continues there. The dead-letter topic keeps its records. " +
		"Every queue and group of the original topic receives the records again, not only the one that rejected them."
}

// replayView is the result of a replay.
type replayView struct {
	Messages uint64            `json:"messages"`
	DryRun   bool              `json:"dry_run"`
	Topics   map[string]uint64 `json:"topics"` // messages by destination, as stream/topic
}

// replayer is the state of one replay.
type replayer struct {
	*messageReplayCmd
	inv          *invocation
	conn         *client.Client
	destinations map[[2]string]destination          // by the stream and topic in the headers or flags
	samples      map[string]keySample               // by the path of the destination
	sources      map[deadletter.TopicID]destination // without details if the topic is gone
	mayCommit    bool                               // see checkCommit
	warned       map[string]bool
	result       replayView
}

// destination is an existing topic.
type destination struct {
	topicArgs
	details *wire.TopicDetails
}

// Run replays the messages that the topic has now. Those that fail again meanwhile are left for the next run, so the command always ends.
func (c *messageReplayCmd) Run(inv *invocation) error {
	switch {
	case c.ToStream.text != "" && c.ToTopic.text == "":
		return badUsage("--to-stream requires --to-topic")
	case c.Count != nil && *c.Count == 0:
		return badUsage("--message-count must be at least 1")
	}
	if err := checkPartitioner(&c.Partitioner); err != nil && c.Partitioner != originalPartition {
		return err
	}
	conn, _, err := c.connect(inv)
	if err != nil {
		return err
	}
	r := &replayer{
		messageReplayCmd: c, inv: inv, conn: conn, destinations: map[[2]string]destination{}, samples: map[string]keySample{},
		sources: map[deadletter.TopicID]destination{}, warned: map[string]bool{},
		result: replayView{DryRun: c.DryRun, Topics: map[string]uint64{}},
	}
	err = r.replayTopic()
	if errors.Is(err, errUnchanged) {
		return err
	}
	if err != nil {
		if r.result.Messages > 0 && !c.DryRun {
			_, _ = fmt.Fprintf(inv.Stderr, "Replayed %s; run the command again to continue.\n", plural(r.result.Messages, "message"))
		}
		return failed(err, "replay topic %s", c.path())
	}
	verb := "Replayed"
	if c.DryRun {
		verb = "Would replay"
	}
	inv.out.Done(r.result, "%s %s from %s", verb, plural(r.result.Messages, "message"), c.path())
	for _, topic := range slices.Sorted(maps.Keys(r.result.Topics)) {
		inv.out.Line("  %d to %s", r.result.Topics[topic], topic)
	}
	return nil
}

func (r *replayer) replayTopic() error {
	topic, err := r.conn.Topic(r.inv.ctx, r.Stream.name(), r.Topic.name())
	if err != nil {
		return err
	}
	ends := make([]uint64, len(topic.Partitions))
	for i, p := range topic.Partitions {
		if ends[i], err = endOf(r.inv.ctx, r.conn, r.topicArgs, p.ID); err != nil {
			return err
		}
	}
	err = r.review(topic.Partitions, ends)
	if err != nil {
		return err
	}
	for i, p := range topic.Partitions {
		if err := r.replayPartition(p.ID, ends[i]); err != nil {
			return err
		}
	}
	return nil
}

func (r *replayer) firstPoll(partition uint32) client.PollRequest {
	return client.PollRequest{
		Stream: r.Stream.name(), Topic: r.Topic.name(), Partition: partition, Consumer: wire.SingleConsumer(wire.Name(string(r.Consumer))),
		Strategy: wire.FromNext(), Count: replayPoll,
	}
}

// replayPartition replays the messages between the committed offset and end.
func (r *replayer) replayPartition(partition uint32, end uint64) error {
	req := r.firstPoll(partition)
	for {
		polled, err := r.conn.Poll(r.inv.ctx, req)
		if err != nil || polled.Count == 0 {
			return err
		}
		for m := range polled.Messages() {
			if m.Offset >= end || r.Count != nil && r.result.Messages == *r.Count {
				return nil
			}
			if err := r.inv.ctx.Err(); err != nil {
				return err
			}
			if err := r.replayMessage(m, req.Consumer); err != nil {
				return fmt.Errorf("partition %d, offset %d: %w", partition, m.Offset, err)
			}
			if r.DryRun { // nothing is committed
				req.Strategy = wire.FromOffset(m.Offset + 1)
			}
		}
		polled.Release()
	}
}

// replayMessage sends one message and then commits its offset. A crash between the two duplicates the message but cannot lose it.
func (r *replayer) replayMessage(m client.Received, consumer wire.Consumer) error {
	message, to, partitioning, err := r.restore(m)
	if err != nil {
		return err
	}
	if r.result.Topics[to.streamPath()] == 0 {
		if queues := queueNames(r.inv.ctx, r.conn, to.topicArgs); len(queues) > 1 {
			r.inv.warn("every queue of %s receives the replayed messages: %s", to.path(), strings.Join(queues, ", "))
		}
	}
	if !r.DryRun {
		if err := r.checkCommit(m, consumer); err != nil {
			return err
		}
		ctx := context.WithoutCancel(r.inv.ctx) // Ctrl-C must not separate the send from the commit; --timeout bounds both
		if _, err := r.conn.Send(ctx, to.Stream.name(), to.Topic.name(), partitioning, message); err != nil {
			return fmt.Errorf("send to %s: %w", to.path(), err)
		}
		if err := r.conn.StoreConsumerOffset(ctx, consumer, r.Stream.name(), r.Topic.name(), m.Partition, m.Offset); err != nil {
			return fmt.Errorf("the message was sent, but committing its offset failed, so the next run sends it again: %w", err)
		}
	}
	r.result.Messages++
	r.result.Topics[to.streamPath()]++
	return nil
}

// checkCommit commits the position before the first message. A replay that cannot commit would send that message again in each run.
func (r *replayer) checkCommit(first client.Received, consumer wire.Consumer) (err error) {
	switch stream, topic := r.Stream.name(), r.Topic.name(); {
	case r.mayCommit:
	case first.Offset == 0:
		err = r.conn.RewindConsumerOffset(r.inv.ctx, consumer, stream, topic, first.Partition)
	default:
		err = r.conn.StoreConsumerOffset(r.inv.ctx, consumer, stream, topic, first.Partition, first.Offset-1)
	}
	if errors.Is(err, client.ErrUnauthorized) { // not wrapped: the advice for that error names only the topic
		return fmt.Errorf("nothing was sent, because you may not commit offsets as %s; "+
			"pass --consumer with a name for which you have the group operation Read", r.Consumer)
	} else if err != nil {
		return fmt.Errorf("nothing was sent, because the progress cannot be committed: %w", err)
	}
	r.mayCommit = true
	return nil
}

// restore returns the original message of a dead letter, and where to send it.
func (r *replayer) restore(m client.Received) (message client.Message, to destination, p wire.Partitioning, err error) {
	headers, err := m.Headers()
	if err != nil {
		return message, to, p, errors.New("the headers are encrypted or malformed; for encrypted messages, pass --encryption-key")
	}
	from, known := originOf(headers)
	invalidTime := deadletter.NeverDelivered(headers)
	stored := m
	if known && deadletter.IsReference(headers) {
		if message, err = r.fetchOriginal(m, from); err != nil {
			return message, to, p, err
		}
		stored.Payload, stored.HeadersBytes = message.Payload, message.HeadersBytes
	} else {
		message = client.Message{ID: m.ID, OriginTimestamp: m.OriginTimestamp, Payload: m.Payload}
		message.HeadersBytes = deadletter.Strip(headers).Append(nil) // Headers would be sorted
	}
	if invalidTime {
		removeDeliverAt(&message) // it would be rejected again
	}
	switch {
	case r.ToStream.text != "":
		to, err = r.lookUp(topicArgs{streamArg{r.ToStream}, r.ToTopic})
	case r.ToTopic.text != "":
		to, err = r.lookUp(topicArgs{r.streamArg, r.ToTopic})
	case !known:
		err = errors.New("the message has no dead-letter headers; choose a destination with --to-topic")
	default:
		if to, err = r.source(from); err == nil {
			r.warnOfSuccessor(m, from, to)
		}
	}
	if err != nil {
		return message, to, p, err
	}
	partition, fits := from.Partition, known && from.Partition < to.details.PartitionsCount
	switch key := stored.Key(); {
	case fits && (len(key) == 0 || r.Partitioner == originalPartition):
	case len(key) == 0:
		return message, to, wire.Balanced(), nil
	case r.Partitioner == originalPartition:
		err = fmt.Errorf("%s does not have the message's original partition; pass --partitioner %s", to.path(), keyhash.Choices)
	case known:
		partition, err = r.partitionOfLetter(stored, from, to)
	default:
		partition, err = r.partitionOfKey(to, key, stored.IsTombstone())
	}
	return message, to, wire.PartitionID(partition), err
}

// warnOnce prints a warning unless this replay has printed it before.
func (r *replayer) warnOnce(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !r.warned[text] {
		r.warned[text] = true
		r.inv.warn("%s", text)
	}
}

// lookUp resolves a topic and checks that it exists.
func (r *replayer) lookUp(t topicArgs) (destination, error) {
	key := [2]string{t.Stream.text, t.Topic.text}
	if d, ok := r.destinations[key]; ok {
		return d, nil
	}
	if err := r.inv.resolveTopic(r.conn, &t.Stream, &t.Topic); err != nil {
		return destination{}, err
	}
	details, err := r.conn.Topic(r.inv.ctx, t.Stream.name(), t.Topic.name())
	if errors.Is(err, client.ErrNotFound) { // not wrapped: that would be reported as a missing dead-letter topic
		return destination{}, fmt.Errorf("topic %s not found; create it, or choose a destination with --to-topic", t.path())
	}
	if err != nil {
		return destination{}, failed(err, "get topic %s", t.path())
	}
	r.destinations[key] = destination{t, details}
	return r.destinations[key], nil
}
