package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// checkGroup refuses the flags that a group's member cannot honor.
func (c *topicConsumeCmd) checkGroup(inv *invocation, wanted offsetRange) error {
	switch {
	case c.Group == nil:
	case *c.Group == "":
		return badUsage("--group is empty")
	case len(c.Partitions) > 0:
		return badUsage("--partitions cannot be combined with --group: the group assigns them")
	case wanted.to.kind != unbounded:
		return badUsage("with --group, --offset cannot have an end: stop with --num or Ctrl-C")
	case inv.out.Quiet && !inv.out.JSON:
		return badUsage(`--quiet with --group would commit records without printing them: to skip records, use "whippet group seek"`)
	case inv.globals.EncryptionKey != "":
		return badUsage("--encryption-key cannot be combined with --group: Kafka's consumers do not decrypt records")
	}
	return nil
}

// checkGroupStart refuses an offset past the end of a partition. The member would reset to the start, and commit the earlier records.
func (inv *invocation) checkGroupStart(topics []*wire.KafkaTopic, from bound) error {
	if from.kind != atOffset {
		return nil
	}
	for _, t := range topics {
		for id := range t.PartitionsCount {
			end, err := endOf(inv.ctx, inv.conn, argsOf(t), id)
			if err != nil {
				return failed(err, "find the end of partition %d of %s", id, t.Name)
			}
			if from.n > end {
				return &advisedError{
					fmt.Sprintf("offset %d is past the end offset %d of partition %d of %s", from.n, end, id, t.Name),
					`Use --offset end, or set the offsets of single partitions with "whippet group seek".`,
				}
			}
		}
	}
	return nil
}

// consumeInGroup prints records as a member of a Kafka group. A record is marked for a commit only after it has been written, and the
// member keeps its partitions from a poll until that commit.
func (c *topicConsumeCmd) consumeInGroup(inv *invocation, topics []string, from bound, printer *recordPrinter) error {
	// A closed pipe must fail the write instead of ending the process, which would keep its partitions until its session expires.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)

	info, err := inv.conn.ClusterInfo(inv.ctx, wire.GetClusterInfo{})
	if err != nil {
		return failed(needsKafkaNames(err), "find the Kafka listeners")
	}
	member, err := inv.plan.DialKafka(inv.ctx, info, inv.userName,
		kgo.ConsumerGroup(*c.Group), kgo.ConsumeTopics(topics...),
		kgo.ConsumeStartOffset(from.kafkaOffset()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		// A group admits only members with an assignor in common.
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), // an uncommitted marker would count as lag
	)
	if err != nil {
		return err
	}
	defer member.CloseAllowingRebalance()
	if inv.given["offset"] || c.FromBeginning {
		inv.warn(`the start applies only to partitions without a committed offset; "whippet group seek" moves the others`)
	}
	for err == nil && inv.ctx.Err() == nil && !printer.full() {
		member.AllowRebalance()
		err = inv.printAndCommit(member, printer)
	}
	if !errors.Is(err, errUncommitted) {
		err = cmp.Or(err, inv.commitPrinted(member))
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
		return &advisedError{failed(err, "consume in group %q", *c.Group).Error(), "The user needs Read on the topic and the group.\n" + aclHint}
	}
	return failed(err, "consume in group %q", *c.Group)
}

// printAndCommit handles one poll.
func (inv *invocation) printAndCommit(member *kgo.Client, printer *recordPrinter) error {
	fetches := member.PollRecords(inv.ctx, consumeBatch)
	var printed []*kgo.Record
	for r := range fetches.RecordsAll() {
		if !r.Attrs.IsControl() {
			if printer.full() || inv.ctx.Err() != nil {
				break
			}
			if err := printer.print(r.Topic, uint32(r.Partition), uint64(r.Offset), recordOfKafka(r)); err != nil {
				return err
			}
		}
		printed = append(printed, r)
	}
	if err := printer.flush(); err != nil {
		return err
	}
	member.MarkCommitRecords(printed...)
	problems := []error{inv.commitPrinted(member)}
	for _, e := range fetches.Errors() {
		problems = append(problems, e.Err)
	}
	for _, err := range problems {
		switch {
		case err == nil, errors.Is(err, context.Canceled):
		case endsMembership(err), inv.ctx.Err() != nil:
			return err
		default:
			_, _ = fmt.Fprintf(inv.Stderr, "%s; retrying.\n", output.Escape(err.Error()))
		}
	}
	return nil
}

var errUncommitted = errors.New("the last records were not committed, and may be delivered again")

// commitPrinted also works after Ctrl-C.
func (inv *invocation) commitPrinted(member *kgo.Client) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(inv.ctx), inv.plan.Dialed.RequestTimeout)
	defer cancel()
	if err := member.CommitMarkedOffsets(ctx); err != nil {
		return fmt.Errorf("%w: %w", errUncommitted, err)
	}
	return nil
}

// endsMembership reports whether neither a retry nor joining again can overcome an error.
func endsMembership(err error) bool {
	code, refused := errors.AsType[*kerr.Error](err)
	rejoin := []*kerr.Error{kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID}
	return refused && (code == kerr.UnknownTopicID || !code.Retriable && !slices.Contains(rejoin, code))
}

func (b bound) kafkaOffset() kgo.Offset {
	offset, n := kgo.NewOffset(), int64(b.n)
	switch b.kind {
	case atOffset:
		return offset.At(n)
	case beforeEnd:
		return offset.AtEnd().Relative(-n)
	case atTime:
		return offset.AfterMilli(n)
	case afterStart, unbounded:
	}
	return offset.AtStart().Relative(n)
}

func recordOfKafka(r *kgo.Record) kafkarecord.Record {
	headers := make([]kafkarecord.Header, len(r.Headers))
	for i, h := range r.Headers {
		headers[i] = kafkarecord.Header{Name: []byte(h.Key), Value: h.Value}
	}
	var m wire.MessageView
	m.Payload, m.HeadersBytes = kafkarecord.Encode(r.Key, r.Value, headers)
	record := kafkarecord.Decode(&m)
	record.Timestamp = r.Timestamp.UnixMilli()
	return record
}
