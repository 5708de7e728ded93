package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
	"github.com/whippetmq/whippet/wire"
)

// topicConsumeCmd prints the records of topics. It commits offsets only with --group.
type topicConsumeCmd struct {
	kafkaTopicArg  `embed:""`
	topicSelection `embed:""`
	Group          *string      `name:"group" short:"g" placeholder:"GROUP" help:"Join this group: share the partitions with its members, resume at its offsets, and commit what is printed."`
	Offset         string       `name:"offset" short:"o" default:"start" placeholder:"RANGE" help:"Where to start in each partition: start (the default), end, N, +N after the start, -N before the end, or @TIME. Add :END to stop before that, as in 10:20, :end or @-1h:end."`
	Num            uint64       `name:"num" short:"n" aliases:"max-messages" placeholder:"N" help:"Stop after N records."`
	Partitions     partitionIDs `name:"partitions" short:"p" aliases:"partition" placeholder:"ID" help:"Read only these partitions."`
	Format         string       `name:"format" short:"f" xor:"format" placeholder:"FORMAT" help:"json (the default), or a format such as '%p %o %k %v\\n'."`
	ValuesOnly     bool         `name:"values-only" xor:"format" help:"Print each value on a line, like --format '%v\\n'."`
	Raw            bool         `name:"raw" help:"Do not decode keys and values that have a schema id."`
	FromBeginning  bool         `name:"from-beginning" help:"Accepted for users of Kafka's console consumer; it is the default."`
}

// Help describes the formats.
func (c *topicConsumeCmd) Help() string {
	return `Waits for new records until Ctrl-C, unless --num or the end of --offset is reached. Commits offsets only with --group.

A format has %k and %v (key and value; add {hex}, {base64} or {raw} for the bytes as they were sent), %K and %V (their lengths, -1 for null),
%t (topic), %p (partition), %o (offset), %d (timestamp in milliseconds, or %d{rfc3339}), %H (number of headers), %h{%k=%v } (each header),
%%, \n, \t and \xNN.`
}

// consumeName is the consumer of "topic consume". It has no committed offset, so a partition that is added is read from its start.
const consumeName = broker.ConsoleConsumer

// span is what remains to be read of a partition.
type span struct {
	next, end uint64
	future    bool // it ends after the partition's current end
}

// consumeBatch is the number of records of a poll.
const consumeBatch = 1000

// Run prints records until the range ends, the count is reached or the command is interrupted.
func (c *topicConsumeCmd) Run(inv *invocation) (err error) {
	wanted, err := parseOffsetRange(c.Offset, time.Now())
	if err != nil {
		return badUsage("--offset: %v", err)
	}
	if c.FromBeginning && wanted.from != (bound{kind: afterStart}) {
		return badUsage("--from-beginning contradicts --offset %s", c.Offset)
	}
	if err := c.checkGroup(inv, wanted); err != nil {
		return err
	}
	printer, err := c.newPrinter(inv)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, printer.close()) }()
	names, err := c.selectNames(inv, c.Name)
	if err != nil {
		return err
	}
	topics := make([]*wire.KafkaTopic, len(names))
	for i, name := range names {
		if topics[i], err = inv.conn.KafkaTopic(inv.ctx, name); err != nil {
			return inv.kafkaTopicFailed(err, "find", name)
		}
	}
	if c.Group != nil {
		if err := inv.checkGroupStart(topics, wanted.from); err != nil {
			return err
		}
		return c.consumeInGroup(inv, names, wanted.from, printer)
	}
	return c.consumeAlone(inv, topics, wanted, printer)
}

// consumeAlone prints the topics whose range is complete one after the other, and then follows the others together.
func (c *topicConsumeCmd) consumeAlone(inv *invocation, topics []*wire.KafkaTopic, wanted offsetRange, printer *recordPrinter) error {
	filters := make([]*rangeFilter, len(topics))
	for i, t := range topics {
		if wanted.dependsOnEnd() {
			c.warnOfHidden(inv, t) // first, since the transaction may end at any time
		}
		spans, err := c.findSpans(inv.ctx, inv.conn, t, wanted)
		if err != nil {
			return failed(err, "consume %s", t.Name)
		}
		filters[i] = newRangeFilter(wanted, spans)
	}
	for i, t := range topics {
		if filters[i].waits() {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(filters[i].open)) {
			if err := c.readPartition(inv, argsOf(t), id, filters[i], printer); err != nil {
				return failed(err, "consume partition %d of %s", id, t.Name)
			}
		}
	}
	ctx, stop := context.WithCancel(inv.ctx)
	defer stop()
	followers, ctx := errgroup.WithContext(ctx)
	for i, t := range topics {
		if filters[i].waits() && !printer.full() {
			followers.Go(func() error {
				err := cmp.Or(printer.flush(), c.follow(ctx, inv, argsOf(t), filters[i], printer), printer.flush())
				if printer.full() {
					stop()
				}
				return err
			})
		}
	}
	return followers.Wait()
}

// readPartition prints a span that has been written completely. It polls directly, because a consumer would wait forever for records
// that are deleted in the meantime.
func (c *topicConsumeCmd) readPartition(inv *invocation, t topicArgs, id uint32, filter *rangeFilter, printer *recordPrinter) error {
	s := filter.open[id]
	for next := s.next; filter.isOpen(id) && !printer.full(); {
		polled, err := inv.conn.Poll(inv.ctx, client.PollRequest{
			Stream: t.Stream.name(), Topic: t.Topic.name(), Partition: id, Strategy: wire.FromOffset(next),
			Count: uint32(min(s.end-next, consumeBatch)),
		})
		if err != nil {
			return err
		}
		if polled.Count == 0 {
			polled.Release()
			if polled.CurrentOffset+1 < s.end {
				return fmt.Errorf("it no longer reaches offset %d: it was purged or recreated", s.end-1)
			}
			inv.warnAlways("offsets %d to %d of partition %d were deleted before they were read", next, s.end-1, id)
			return nil
		}
		for m := range polled.Messages() {
			if next = m.Offset + 1; err == nil && !printer.full() && filter.admit(&m) {
				err = printer.print(t.path(), id, m.Offset, kafkarecord.Decode(&m.MessageView))
			}
		}
		if polled.Release(); err != nil {
			return err
		}
	}
	return nil
}

// follow prints the records of all partitions as they arrive.
func (c *topicConsumeCmd) follow(ctx context.Context, inv *invocation, topic topicArgs, filter *rangeFilter, printer *recordPrinter) error {
	options := []client.ConsumerOption{client.CommitManually()}
	if len(c.Partitions) > 0 || filter.to.kind != unbounded {
		options = append(options, client.WithPartitions(slices.Sorted(maps.Keys(filter.open))...))
	}
	consumer := inv.conn.Consumer(topic.Stream.name(), topic.Topic.name(), consumeName, options...)
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(inv.ctx), leaveTimeout)
		defer cancel()
		_ = consumer.Close(ctx) // it has nothing to commit
	}()
	for id, s := range filter.open {
		consumer.Seek(id, s.next)
	}
	var last error
	for m, err := range consumer.Messages(ctx) {
		if last != nil { // the iteration went on, so the error is transient
			_, _ = fmt.Fprintf(inv.Stderr, "%s; retrying.\n", output.Escape(last.Error()))
		}
		if last = err; err != nil {
			if err := printer.flush(); err != nil {
				return err
			}
			continue
		}
		if filter.admit(&m) {
			if err := printer.print(topic.path(), m.Partition, m.Offset, kafkarecord.Decode(&m.MessageView)); err != nil {
				return err
			}
		}
		if filter.done() || printer.full() {
			return nil
		}
		if m.Offset >= m.CurrentOffset { // the partition has nothing more for now
			if err := printer.flush(); err != nil {
				return err
			}
		}
	}
	if last != nil && ctx.Err() == nil {
		return failed(last, "consume %s", topic.path())
	}
	return nil
}

// warnOfHidden reports the partitions whose end is, for a consumer, the start of an open transaction.
func (c *topicConsumeCmd) warnOfHidden(inv *invocation, t *wire.KafkaTopic) {
	ctx, cancel := context.WithTimeout(inv.ctx, blockedCheckTimeout)
	defer cancel()
	blocked, err := inv.conn.BlockedPartitions(ctx, argsOf(t).Stream.name(), argsOf(t).Topic.name())
	if err != nil {
		if !noExtension(err) { // such a server has no transactions
			inv.warnAlways("cannot tell whether an open transaction hides records of %s: %v", t.Name, err)
		}
		return
	}
	if unknown := blocked.Unavailable + blocked.Total - uint32(len(blocked.Partitions)); unknown > 0 {
		inv.warnAlways("an open transaction may hide records in %s of %s", plural(unknown, "partition"), t.Name)
	}
	for _, p := range blocked.Partitions {
		if p.Blocked() > 0 && (len(c.Partitions) == 0 || slices.Contains(c.Partitions, p.PartitionID)) {
			inv.warnAlways(`partition %d of %s ends at offset %d for now: an open transaction hides the next %s; see "whippet transaction blocked"`,
				p.PartitionID, t.Name, p.FirstOffset, plural(uint64(p.Blocked()), "offset"))
		}
	}
}

// findSpans resolves the range in each selected partition, and leaves out those in which it is empty.
func (c *topicConsumeCmd) findSpans(ctx context.Context, conn *client.Client, t *wire.KafkaTopic, r offsetRange) (map[uint32]span, error) {
	ids := slices.Clone(c.Partitions)
	if len(ids) == 0 {
		for id := range t.PartitionsCount {
			ids = append(ids, id)
		}
	}
	spans := map[uint32]span{}
	for _, id := range ids {
		s, err := findSpan(ctx, conn, argsOf(t), id, r)
		if err != nil {
			return nil, fmt.Errorf("partition %d: %w", id, err)
		}
		if s.next < s.end {
			spans[id] = s
		}
	}
	return spans, nil
}

func findSpan(ctx context.Context, conn *client.Client, t topicArgs, partition uint32, r offsetRange) (s span, err error) {
	end, err := endOf(ctx, conn, t, partition)
	if err != nil {
		return s, err
	}
	from := wire.FromFirst()
	if r.from.kind == atTime { // a record's timestamp is not after its append time, unless the producer's clock is ahead
		from = wire.FromTimestamp(r.from.n * 1000)
	}
	start, err := position(ctx, conn, t, partition, from, 1)
	if err != nil {
		return s, err
	}
	if s.next = start; r.from.kind != atTime {
		s.next = r.from.offsetIn(start, end)
	}
	switch r.to.kind {
	case unbounded:
		s.end = math.MaxUint64
	case atTime:
		s.end = end
	case atOffset, afterStart, beforeEnd:
		s.end = r.to.offsetIn(start, end)
	}
	if s.future = s.end > end; s.future && r.to.kind != unbounded && isStable(ctx, conn, t, partition, s.end) {
		// The range ends in markers or aborted records. A transaction may have committed since the end was read.
		end, err = endOf(ctx, conn, t, partition)
		s.end, s.future = min(s.end, end), false
	}
	return s, err
}

// isStable reports whether the last stable offset is known to have reached end, so that no more records can appear before it.
func isStable(ctx context.Context, conn *client.Client, t topicArgs, partition uint32, end uint64) bool {
	polled, err := conn.Poll(ctx, client.PollRequest{ // an empty reply has the last offset of the log, even if it is not a record's
		Stream: t.Stream.name(), Topic: t.Topic.name(), Partition: partition, Strategy: wire.FromOffset(end + 1), Count: 1,
	})
	if err != nil {
		return false
	}
	defer polled.Release()
	if polled.CurrentOffset == 0 || polled.CurrentOffset+1 < end { // an empty log reports 0 too
		return false
	}
	blocked, err := conn.BlockedPartitions(ctx, t.Stream.name(), t.Topic.name())
	inRange := func(p wire.BlockedPartition) bool { return p.PartitionID == partition && uint64(p.FirstOffset) < end }
	return err == nil && blocked.Unavailable == 0 && int(blocked.Total) == len(blocked.Partitions) &&
		!slices.ContainsFunc(blocked.Partitions, inRange)
}

// rangeFilter decides which records are in a range. As in Kafka, a time stands for the first record with that timestamp or a later one.
type rangeFilter struct {
	offsetRange
	open    map[uint32]span // the partitions whose end has not been reached
	started map[uint32]bool
}

func newRangeFilter(r offsetRange, spans map[uint32]span) *rangeFilter {
	return &rangeFilter{offsetRange: r, open: spans, started: map[uint32]bool{}}
}

// waits reports whether the range includes records that have not been written yet.
func (f *rangeFilter) waits() bool {
	return f.to.kind == unbounded || slices.ContainsFunc(slices.Collect(maps.Values(f.open)), func(s span) bool { return s.future })
}

func (f *rangeFilter) isOpen(partition uint32) bool {
	_, open := f.open[partition]
	return open
}

func (f *rangeFilter) admit(m *client.Received) bool {
	partition, offset, timestamp := m.Partition, m.Offset, kafkarecord.Decode(&m.MessageView).Timestamp
	s, open := f.open[partition]
	if f.to.kind != unbounded {
		past := !open || offset >= s.end || f.to.kind == atTime && timestamp >= int64(f.to.n)
		if past || offset+1 == s.end {
			delete(f.open, partition)
		}
		if past {
			return false
		}
	}
	if f.from.kind == atTime && !f.started[partition] {
		f.started[partition] = timestamp >= int64(f.from.n)
		return f.started[partition]
	}
	return offset >= s.next
}

func (f *rangeFilter) done() bool { return f.to.kind != unbounded && len(f.open) == 0 }

// recordPrinter writes records as JSON lines or in a format.
type recordPrinter struct {
	inv   *invocation
	limit uint64        // 0 = none
	count atomic.Uint64 // of the records so far

	mu      sync.Mutex     // each followed topic prints from its own goroutine
	format  recordFormat   // nil = JSON
	decoder *recordDecoder // nil with --raw
	buffer  *bufio.Writer
	json    output.Printer
	escape  func([]byte) []byte
	line    []byte
	warned  bool
}

func (c *topicConsumeCmd) newPrinter(inv *invocation) (p *recordPrinter, err error) {
	p = &recordPrinter{inv: inv, limit: c.Num, buffer: bufio.NewWriterSize(inv.out.W, 64<<10), escape: func(b []byte) []byte { return b }}
	p.json = output.Printer{W: p.buffer, JSON: true}
	if interactive(inv.Stdout) {
		p.escape = func(b []byte) []byte { return []byte(output.Escape(payloadText(b))) }
	}
	format := c.Format
	if c.ValuesOnly {
		format = `%v\n`
	}
	if format != "" && !sameKeyword(format, "json") {
		if inv.out.JSON {
			return nil, badUsage("--json cannot be combined with a format")
		}
		if p.format, err = parseFormat(format, outputVerbs); err != nil {
			return nil, badUsage("--format: %v", err)
		}
		if len(p.format) == 1 && p.format[0].verb == 0 && p.format[0].text == format {
			return nil, badUsage(`--format must be json or a format such as '%%k %%v\n', got %q`, format)
		}
	}
	if !c.Raw {
		p.decoder, err = inv.newRecordDecoder()
	}
	return p, err
}

// full reports whether --num is reached.
func (p *recordPrinter) full() bool { return p.limit > 0 && p.count.Load() >= p.limit }

func (p *recordPrinter) flush() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.buffer.Flush()
}

// print buffers a record, unless the printer is full.
func (p *recordPrinter) print(topic string, partition uint32, offset uint64, raw kafkarecord.Record) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.full() {
		return nil
	}
	if p.count.Add(1); p.inv.out.Quiet && !p.inv.out.JSON {
		return nil
	}
	r := consumed{topic: topic, partition: partition, offset: offset}
	if p.decoder != nil {
		r.Record = p.decoder.Decode(p.inv.ctx, raw)
	} else {
		r.Record = recordview.Record{Record: raw, KeyField: recordview.Plain(raw.Key), ValueField: recordview.Plain(raw.Value)}
	}
	if p.format == nil {
		p.json.Document(lineOf(&r))
		return p.json.Err()
	}
	for verb, f := range map[byte]*recordview.Field{'k': &r.KeyField, 'v': &r.ValueField} {
		decodes := func(part formatPart) bool { return part.verb == verb && part.text == "" }
		if f.Err != nil && !p.warned && slices.ContainsFunc(p.format, decodes) {
			p.warned = true // once: a JSON line has the reason for each record
			p.inv.warn("partition %d, offset %d has schema %v and is printed as bytes: %v", partition, offset, f.Schema, f.Err)
		}
	}
	p.line = p.format.append(p.line[:0], &r, p.escape)
	_, err := p.buffer.Write(p.line)
	return err
}

func (p *recordPrinter) close() error {
	if p.decoder != nil {
		p.decoder.close()
	}
	return p.buffer.Flush()
}
