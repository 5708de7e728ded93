package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/wire"
)

// messageSendCmd sends messages. Those of one call keep their order within a partition.
type messageSendCmd struct {
	topicArgs   `embed:""`
	Messages    []string `arg:"" optional:"" name:"message" help:"Messages to send. Default: one message per line of standard input."`
	Partition   *uint32  `name:"partition-id" short:"p" xor:"where" placeholder:"ID" help:"Send to this partition."`
	Key         *string  `name:"message-key" short:"m" placeholder:"KEY" help:"Choose the partition by this key. Without -p or -m, batches are distributed round-robin."`
	Partitioner string   `name:"partitioner" xor:"where" placeholder:"HASH" help:"How the key selects a partition: murmur2 (Kafka's Java client), crc32 (librdkafka), fnv1a (sarama), iggy, or auto to detect it from the topic's newest keys. Default: auto if the key is stored, otherwise iggy."`
	StoreKey    bool     `name:"store-key" help:"Store the key with each message, so that consumers, including Kafka clients, receive it. This is the default for a compacted topic and in the stream kafka. It allows -p together with -m."`
	Tombstone   bool     `name:"tombstone" help:"Delete --message-key from a compacted topic: send one message with that key and no value."`
	Headers     []string `name:"headers" short:"H" sep:"none" placeholder:"NAME=VALUE" help:"Comma-separated headers for every message, as NAME=VALUE or KEY:KIND:VALUE (escape a comma with a backslash). Kinds: raw, string, bool, int8 to int128, uint8 to uint128, float32, float64."`
	Input       string   `name:"input-file" xor:"source" placeholder:"FILE" help:"Send the messages in a dump written by \"message poll --output-file\"."`
	Lines       string   `name:"lines" xor:"source" placeholder:"FILE" help:"Send each line of FILE as a message (- is standard input)."`

	csvFlag         `embed:""`
	compressionFlag `embed:""`
}

// Limits of one batch of lines, and of the input that is read ahead. See readAhead for a slow server.
const (
	sendBatchMessages = 1000
	sendBatchBytes    = 1 << 20
	sendBufferBytes   = 2 * sendBatchBytes
	sendLinger        = 5 * time.Millisecond
	longestLine       = wire.MaxPayloadSize
)

// sendResult counts what was acknowledged. Acknowledgements arrive on the producer's goroutine.
type sendResult struct {
	mu         sync.Mutex
	messages   uint64
	bytes      uint64
	partitions map[uint32]*sentRange
	err        error
	warning    string // for the JSON result; people have seen it on standard error
}

type sentRange struct {
	Partition uint32 `json:"partition_id"`
	First     uint64 `json:"first_offset"`
	Last      uint64 `json:"last_offset"`
	Count     uint64 `json:"count"`
}

type sendView struct {
	Messages   uint64      `json:"messages"`
	Bytes      uint64      `json:"bytes"`
	EmptyLines uint64      `json:"empty_lines,omitempty"` // left out: a payload has at least one byte
	Partitions []sentRange `json:"partitions"`
	Warning    string      `json:"warning,omitempty"`
}

// Run sends the messages and waits until all are acknowledged.
func (c *messageSendCmd) Run(inv *invocation) error {
	inv.warnOfBackslashes(c.Headers)
	headers, err := parseHeaders(c.Headers)
	if err != nil {
		return err
	}
	if err := c.checkKey(); err != nil {
		return err
	}
	if c.Tombstone {
		if c.Key == nil || len(c.Messages) > 0 || c.Input != "" || c.Lines != "" {
			return badUsage("--tombstone requires --message-key, and takes no messages")
		}
		tombstone := client.Tombstone([]byte(*c.Key))
		c.Messages, headers = []string{string(tombstone.Payload)}, append(headers, tombstone.Headers...)
	}
	if len(c.Messages) > 0 && (c.Input != "" || c.Lines != "") {
		return badUsage("message arguments, --lines and --input-file are mutually exclusive")
	}
	if c.Input != "" && len(headers) > 0 {
		return badUsage("--headers cannot be combined with --input-file: its messages have their own headers")
	}
	inv.out.Executing("send messages to topic with ID: %s and stream with ID: %s", c.Topic, c.Stream)
	src, err := c.source(inv)
	if err != nil {
		return err
	}
	defer src.close()
	conn, stats, err := c.connect(inv)
	if err != nil {
		return err
	}
	if len(c.Messages) == 0 {
		// Who types messages, or pipes none, is to know at once that there is nothing to send them to.
		if _, err := conn.Topic(inv.ctx, c.Stream.name(), c.Topic.name()); errors.Is(err, client.ErrNotFound) {
			return failed(err, "send to %s", c.topicArgs)
		}
	}
	partitioner, err := c.choosePartitioner(inv, conn)
	if err != nil {
		return failed(err, "send to %s", c.topicArgs)
	}
	producer := conn.Producer(c.Stream.name(), c.Topic.name(), c.producerOptions(partitioner)...)
	res := &sendResult{partitions: map[uint32]*sentRange{}}
	sendErr := c.sendAll(inv.ctx, producer, src, res, headers)
	if err := inv.closeProducer(producer); err != nil && sendErr == nil {
		sendErr = err
	}
	return c.report(inv, src, res, stats, sendErr)
}

func (c *messageSendCmd) producerOptions(partitioner client.Partitioner) []client.ProducerOption {
	options := []client.ProducerOption{
		client.WithPartitioner(partitioner), client.ContinueOnUnknown(), client.WithMaxBufferedBytes(sendBufferBytes),
		client.WithLinger(sendLinger), client.WithBatchMessages(sendBatchMessages), client.WithBatchBytes(sendBatchBytes),
	}
	if c.StoreKey {
		options = append(options, client.WithStoredKeys())
	}
	return options
}

// closeProducer sends what the producer holds, also after Ctrl-C: its lines have been read and are nowhere else. It outwaits the batches'
// own deadlines, whose errors have the cause.
func (inv *invocation) closeProducer(p *client.Producer) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(inv.ctx), inv.plan.Dialed.RequestTimeout+time.Second)
	defer cancel()
	return p.Close(ctx)
}

// sendAll hands every message to the producer.
func (c *messageSendCmd) sendAll(ctx context.Context, p *client.Producer, src *source, res *sendResult, headers wire.Headers) error {
	ahead := newReadAhead()
	for {
		if ahead.await(ctx) != nil {
			return errInterrupted
		}
		m, err := src.next()
		switch {
		case err == io.EOF: // an error that wraps it is not the end of the input
			return nil
		case errors.Is(err, errInterrupted):
			return errInterrupted
		case err != nil:
			return err
		}
		if err := res.failure(); err != nil {
			return err // the first refused message ends the run; more would only repeat it
		}
		size := uint64(len(m.Payload))
		m.Headers = headers
		if c.Key != nil {
			m.Key = []byte(*c.Key)
		}
		encoded := wire.MessageHeaderSize + len(m.Payload) + len(m.Key) + len(m.HeadersBytes) + headers.Size()
		ahead.add(encoded)
		err = p.Enqueue(ctx, m, func(conf client.Confirmation, err error) {
			res.done(conf, size, err)
			ahead.release(encoded)
		})
		switch {
		case err != nil && ctx.Err() != nil:
			return errInterrupted
		case err != nil:
			return err
		}
	}
}

func (r *sendResult) failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

func (r *sendResult) done(conf client.Confirmation, size uint64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		if r.err == nil {
			r.err = err
		}
		return
	}
	r.messages++
	r.bytes += size
	if !conf.Known {
		return
	}
	s := r.partitions[conf.Partition]
	if s == nil {
		s = &sentRange{Partition: conf.Partition, First: conf.Offset, Last: conf.Offset}
		r.partitions[conf.Partition] = s
	}
	s.First, s.Last = min(s.First, conf.Offset), max(s.Last, conf.Offset)
	s.Count++
}

func (c *messageSendCmd) report(inv *invocation, src *source, res *sendResult, stats *compressionStats, err error) error {
	if err == nil {
		err = res.failure()
	}
	res.mu.Lock() // a flush that took too long leaves acknowledgements that still arrive
	defer res.mu.Unlock()
	view := sendView{Messages: res.messages, Bytes: res.bytes, EmptyLines: src.empty, Partitions: []sentRange{}, Warning: res.warning}
	for _, s := range res.partitions {
		view.Partitions = append(view.Partitions, *s)
	}
	sort.Slice(view.Partitions, func(i, j int) bool { return view.Partitions[i].Partition < view.Partitions[j].Partition })
	if err != nil {
		if res.messages > 0 {
			if errors.Is(err, client.ErrNotFound) { // a bare "topic not found" would replace the count
				err = errors.New(err.Error())
			}
			were := "were"
			if res.messages == 1 {
				were = "was"
			}
			err = fmt.Errorf("%w (%s %s already acknowledged)", err, plural(res.messages, inv.out.Terms("message")), were)
		}
		return failed(err, "send to %s", c.topicArgs)
	}
	if res.messages == 0 {
		return errors.New(inv.out.Terms("no messages to send"))
	}
	if c.Input != "" {
		inv.out.Line("Read %s and built %s", units.Size(src.read), plural(res.messages, "message"))
	}
	var where []string
	for _, p := range view.Partitions {
		if p.First == p.Last {
			where = append(where, fmt.Sprintf("partition %d at offset %d", p.Partition, p.First))
		} else {
			where = append(where, fmt.Sprintf("partition %d at offsets %d to %d", p.Partition, p.First, p.Last))
		}
	}
	text := ""
	if len(where) > 0 {
		text = ": " + strings.Join(where, ", ")
	}
	if src.empty > 0 {
		text += fmt.Sprintf(" (empty lines left out: %d)", src.empty)
	}
	inv.out.Result(view,
		fmt.Sprintf("Sent %s to %s%s%s", plural(res.messages, inv.out.Terms("message")), c.path(), text, stats.summary()),
		"Sent %s to topic with ID: %s and stream with ID: %s%s", plural(res.messages, "message"), c.Topic, c.Stream, text)
	return nil
}

// source is where messages come from.
type source struct {
	next  func() (client.Message, error) // io.EOF at the end
	close func()
	empty uint64 // lines that were left out
	read  uint64 // bytes of a file of messages
}

func (c *messageSendCmd) source(inv *invocation) (*source, error) {
	s := &source{close: func() {}}
	open := func(name string) (io.Reader, error) {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		s.close = func() { _ = f.Close() }
		return newInterruptible(inv.ctx, f), nil // it may be a pipe
	}
	switch {
	case len(c.Messages) > 0:
		if len(c.Messages) == 1 && c.Messages[0] == "-" && redirected(inv.Stdin) {
			inv.warn(`the message is a literal "-"; to send the lines of standard input, write --lines -`)
		}
		s.next = arguments(c.Messages)
	case c.Input != "":
		f, err := open(c.Input)
		if err != nil {
			return nil, err
		}
		s.messageFile(c.Input, f)
		if c.Partition == nil && c.Key == nil {
			s.warnOfDumpedKeys(inv)
		}
	case c.Lines != "" && c.Lines != "-":
		f, err := open(c.Lines)
		if err != nil {
			return nil, err
		}
		s.lines(inv, c.newLineScanner(inv, textfile.NewReader(f)))
	default:
		if interactive(inv.Stdin) && !inv.globals.Quiet {
			_, _ = fmt.Fprintln(inv.Stderr, "Each line is a message; end with Ctrl-D.")
		}
		s.lines(inv, c.newLineScanner(inv, inv.stdin))
	}
	return s, nil
}

// arguments makes each argument a message.
func arguments(rest []string) func() (client.Message, error) {
	return func() (client.Message, error) {
		if len(rest) == 0 {
			return client.Message{}, io.EOF
		}
		m := rest[0]
		rest = rest[1:]
		if m == "" {
			return client.Message{}, badUsage("empty message: a payload must have at least one byte")
		}
		return client.Message{Payload: []byte(m)}, nil
	}
}

// messageFile takes the messages of a file that a poll wrote.
func (s *source) messageFile(name string, f io.Reader) {
	r := bufio.NewReaderSize(f, 1<<20)
	s.next = func() (client.Message, error) {
		m, n, err := readMessageFile(r)
		if err != nil {
			if !errors.Is(err, io.EOF) {
				err = fmt.Errorf("%s: %w", name, err)
			}
			return client.Message{}, err
		}
		s.read += uint64(n)
		return client.Message{
			ID: m.ID, OriginTimestamp: m.OriginTimestamp, Payload: m.Payload, HeadersBytes: m.HeadersBytes, Opaque: m.Opaque,
		}, nil
	}
}

// lines makes each line a message, without its line feed. Empty lines are no messages.
func (s *source) lines(inv *invocation, sc *lineScanner) {
	first := true
	s.next = func() (client.Message, error) {
		for sc.Scan() {
			if line := sc.Bytes(); len(line) > 0 {
				if first {
					first = false
					warnOfIndentedJSON(inv, line)
				}
				return client.Message{Payload: line}, nil // the producer copies it before it returns
			}
			s.empty++
		}
		if err := sc.Err(); err != nil {
			if errors.Is(err, bufio.ErrTooLong) {
				return client.Message{}, fmt.Errorf("a line exceeds the maximum payload size of %d bytes", longestLine)
			}
			return client.Message{}, fmt.Errorf("read lines: %w", err)
		}
		return client.Message{}, io.EOF
	}
}

// warnOfIndentedJSON checks the first line of input in which each line is a message.
func warnOfIndentedJSON(inv *invocation, line []byte) {
	switch line = bytes.TrimSpace(line); {
	case string(line) == "[", bytes.HasPrefix(line, []byte("[{")) && !bytes.HasSuffix(line, []byte("]")):
		inv.warn("the input looks like a JSON array, but each line is sent on its own; to send its elements, pipe it through jq -c '.[]'")
	case string(line) == "{":
		inv.warn("the input looks like indented JSON, but each line is sent on its own; to send whole objects, pipe it through jq -c .")
	}
}
