package messagecmd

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
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/recordio"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

// SendCmd sends messages. Those of one call keep their order within a partition.
type SendCmd struct {
	core.TopicArgs `embed:""`
	Messages       []string `arg:"" optional:"" name:"message" help:"Messages to send. Default: one message per line of standard input."`
	Partition      *uint32  `name:"partition-id" short:"p" xor:"where" placeholder:"ID" help:"Send to this partition."`
	Key            *string  `name:"message-key" short:"m" placeholder:"KEY" help:"Choose the partition by this key. Without -p or -m, batches are distributed round-robin."`
	Partitioner    string   `name:"partitioner" xor:"where" placeholder:"HASH" help:"How the key selects a partition: murmur2 (Kafka's Java client), crc32 (librdkafka), fnv1a (sarama), iggy, or auto to detect it from the topic's newest keys. Default: auto if the key is stored, otherwise iggy."`
	StoreKey       bool     `name:"store-key" help:"Choose the partition of the key as the topic's other producers do, or allow --partition-id. The key is stored in any case."`
	Tombstone      bool     `name:"tombstone" help:"Delete --message-key from a compacted topic: send one message with that key and no value."`
	Headers        []string `name:"headers" short:"H" sep:"none" placeholder:"NAME=VALUE" help:"Comma-separated headers for every message, as NAME=VALUE or KEY:KIND:VALUE (escape a comma with a backslash). Kinds: raw, string, bool, int8 to int128, uint8 to uint128, float32, float64."`
	Input          string   `name:"input-file" xor:"source" placeholder:"FILE" help:"Send the messages in a dump written by \"message poll --output-file\"."`
	Lines          string   `name:"lines" xor:"source" placeholder:"FILE" help:"Send each line of FILE as a message (- is standard input)."`

	recordio.CSVFlag         `embed:""`
	recordio.CompressionFlag `embed:""`
}

// SendResult counts what was acknowledged. Acknowledgements arrive on the producer's goroutine.
type SendResult struct {
	mu         sync.Mutex
	messages   uint64
	bytes      uint64
	Partitions map[uint32]*SentRange
	err        error
	Warning    string // for the JSON result; people have seen it on standard error
}

type SentRange struct {
	Partition uint32 `json:"partition_id"`
	First     uint64 `json:"first_offset"`
	Last      uint64 `json:"last_offset"`
	Count     uint64 `json:"count"`
}

type sendView struct {
	Messages   uint64      `json:"messages"`
	Bytes      uint64      `json:"bytes"`
	EmptyLines uint64      `json:"empty_lines,omitempty"` // left out
	Partitions []SentRange `json:"partitions"`
	Warning    string      `json:"warning,omitempty"`
}

// Run sends the messages and waits until all are acknowledged.
func (c *SendCmd) Run(inv *core.Invocation) error {
	warnOfBackslashes(inv, c.Headers)
	headers, err := ParseHeaders(c.Headers)
	if err != nil {
		return err
	}
	if err := c.checkKey(); err != nil {
		return err
	}
	if c.Tombstone {
		if c.Key == nil || len(c.Messages) > 0 || c.Input != "" || c.Lines != "" {
			return core.BadUsage("--tombstone requires --message-key, and takes no messages")
		}
		tombstone := client.Tombstone([]byte(*c.Key))
		c.Messages, headers = []string{string(tombstone.Payload)}, append(headers, tombstone.Headers...)
	}
	if len(c.Messages) > 0 && (c.Input != "" || c.Lines != "") {
		return core.BadUsage("message arguments, --lines and --input-file are mutually exclusive")
	}
	if c.Input != "" && len(headers) > 0 {
		return core.BadUsage("--headers cannot be combined with --input-file: its messages have their own headers")
	}
	inv.Out.Executing("send messages to topic with ID: %s and stream with ID: %s", c.Topic, c.Stream)
	src, err := c.source(inv)
	if err != nil {
		return err
	}
	defer src.close()
	conn, stats, err := c.Connect(inv)
	if err != nil {
		return err
	}
	if len(c.Messages) == 0 {
		// Who types messages, or pipes none, is to know at once that there is nothing to send them to.
		if _, err := conn.Topic(inv.Ctx, c.Stream.Name(), c.Topic.Name()); errors.Is(err, client.ErrNotFound) {
			return core.Failed(err, "send to %s", c.TopicArgs)
		}
	}
	partitioner, err := c.choosePartitioner(inv, conn)
	if err != nil {
		return core.Failed(err, "send to %s", c.TopicArgs)
	}
	producer := conn.Producer(c.Stream.Name(), c.Topic.Name(), c.ProducerOptions(partitioner)...)
	res := &SendResult{Partitions: map[uint32]*SentRange{}}
	sendErr := c.SendAll(inv.Ctx, producer, src, res, headers)
	if err := CloseProducer(inv, producer); err != nil && sendErr == nil {
		sendErr = err
	}
	return c.Report(inv, src, res, stats, sendErr)
}

func (c *SendCmd) ProducerOptions(partitioner client.Partitioner) []client.ProducerOption {
	return []client.ProducerOption{
		client.WithPartitioner(partitioner), client.ContinueOnUnknown(), client.WithMaxBufferedBytes(recordio.SendBufferBytes),
		client.WithLinger(recordio.SendLinger), client.WithBatchMessages(recordio.SendBatchMessages),
		client.WithBatchBytes(recordio.SendBatchBytes),
	}
}

// CloseProducer sends what the producer holds, also after Ctrl-C: its lines have been read and are nowhere else. It outwaits the batches'
// own deadlines, whose errors have the cause.
func CloseProducer(inv *core.Invocation, p *client.Producer) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(inv.Ctx), inv.Plan.Dialed.RequestTimeout+time.Second)
	defer cancel()
	return p.Close(ctx)
}

// SendAll hands every message to the producer.
func (c *SendCmd) SendAll(ctx context.Context, p *client.Producer, src *Source, res *SendResult, headers wire.Headers) error {
	ahead := newReadAhead()
	for {
		if ahead.await(ctx) != nil {
			return core.ErrInterrupted
		}
		m, err := src.Next()
		switch {
		case err == io.EOF: // an error that wraps it is not the end of the input
			return nil
		case errors.Is(err, core.ErrInterrupted):
			return core.ErrInterrupted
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
			return core.ErrInterrupted
		case err != nil:
			return err
		}
	}
}

func (r *SendResult) failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

func (r *SendResult) done(conf client.Confirmation, size uint64, err error) {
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
	s := r.Partitions[conf.Partition]
	if s == nil {
		s = &SentRange{Partition: conf.Partition, First: conf.Offset, Last: conf.Offset}
		r.Partitions[conf.Partition] = s
	}
	s.First, s.Last = min(s.First, conf.Offset), max(s.Last, conf.Offset)
	s.Count++
}

func (c *SendCmd) Report(inv *core.Invocation, src *Source, res *SendResult, stats *recordio.CompressionStats, err error) error {
	if err == nil {
		err = res.failure()
	}
	res.mu.Lock() // a flush that took too long leaves acknowledgements that still arrive
	defer res.mu.Unlock()
	view := sendView{Messages: res.messages, Bytes: res.bytes, EmptyLines: src.Empty, Partitions: []SentRange{}, Warning: res.Warning}
	for _, s := range res.Partitions {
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
			err = fmt.Errorf("%w (%s %s already acknowledged)", err, render.Plural(res.messages, inv.Out.Terms("message")), were)
		}
		return core.Failed(err, "send to %s", c.TopicArgs)
	}
	if res.messages == 0 {
		return errors.New(inv.Out.Terms("no messages to send"))
	}
	if c.Input != "" {
		inv.Out.Line("Read %s and built %s", units.Size(src.read), render.Plural(res.messages, "message"))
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
	if src.Empty > 0 {
		text += fmt.Sprintf(" (empty lines left out: %d)", src.Empty)
	}
	inv.Out.Result(view,
		fmt.Sprintf("Sent %s to %s%s%s", render.Plural(res.messages, inv.Out.Terms("message")), c.Path(), text, stats.Summary()),
		"Sent %s to topic with ID: %s and stream with ID: %s%s", render.Plural(res.messages, "message"), c.Topic, c.Stream, text)
	return nil
}

// Source is where messages come from.
type Source struct {
	Next  func() (client.Message, error) // io.EOF at the end
	close func()
	Empty uint64 // lines that were left out
	read  uint64 // bytes of a file of messages
}

func (c *SendCmd) source(inv *core.Invocation) (*Source, error) {
	s := &Source{close: func() {}}
	open := func(name string) (io.Reader, error) {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		s.close = func() { _ = f.Close() }
		return core.NewInterruptible(inv.Ctx, f), nil // it may be a pipe
	}
	switch {
	case len(c.Messages) > 0:
		if len(c.Messages) == 1 && c.Messages[0] == "-" && core.Redirected(inv.Stdin) {
			inv.Warn(`the message is a literal "-"; to send the lines of standard input, write --lines -`)
		}
		s.Next = arguments(c.Messages)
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
		s.lines(inv, c.NewLineScanner(inv, textfile.NewReader(f)))
	default:
		if core.Interactive(inv.Stdin) && !inv.Globals.Quiet {
			_, _ = fmt.Fprintln(inv.Stderr, "Each line is a message; end with Ctrl-D.")
		}
		s.lines(inv, c.NewLineScanner(inv, inv.In))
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
			return client.Message{}, core.BadUsage("empty message: check for an unset variable in the arguments")
		}
		return client.Message{Payload: []byte(m)}, nil
	}
}

// messageFile takes the messages of a file that a poll wrote.
func (s *Source) messageFile(name string, f io.Reader) {
	r := bufio.NewReaderSize(f, 1<<20)
	s.Next = func() (client.Message, error) {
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
func (s *Source) lines(inv *core.Invocation, sc *recordio.LineScanner) {
	first := true
	s.Next = func() (client.Message, error) {
		for sc.Scan() {
			if line := sc.Bytes(); len(line) > 0 {
				if first {
					first = false
					WarnOfIndentedJSON(inv, line)
				}
				return client.Message{Payload: line}, nil // the producer copies it before it returns
			}
			s.Empty++
		}
		if err := sc.Err(); err != nil {
			if errors.Is(err, bufio.ErrTooLong) {
				return client.Message{}, fmt.Errorf("a line exceeds the maximum payload size of %d bytes", recordio.LongestLine)
			}
			return client.Message{}, fmt.Errorf("read lines: %w", err)
		}
		return client.Message{}, io.EOF
	}
}

// WarnOfIndentedJSON checks the first line of input in which each line is a message.
func WarnOfIndentedJSON(inv *core.Invocation, line []byte) {
	switch line = bytes.TrimSpace(line); {
	case string(line) == "[", bytes.HasPrefix(line, []byte("[{")) && !bytes.HasSuffix(line, []byte("]")):
		inv.Warn("the input looks like a JSON array, but each line is sent on its own; to send its elements, pipe it through jq -c '.[]'")
	case string(line) == "{":
		inv.Warn("the input looks like indented JSON, but each line is sent on its own; to send whole objects, pipe it through jq -c .")
	}
}
