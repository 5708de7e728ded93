package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// maxOffsetsFile is the size limit of the file of "group seek --to-file".
const maxOffsetsFile = 32 << 20

// logEnds are the words of Whippet, rpk and Kafka for the two ends of a log.
var logEnds = map[string]wire.SeekTarget{
	"start": wire.SeekStart, "earliest": wire.SeekStart, "first": wire.SeekStart, "beginning": wire.SeekStart,
	"end": wire.SeekEnd, "latest": wire.SeekEnd, "last": wire.SeekEnd,
}

// parseOffset reads the offset of the next message, or a word for one end of the log.
func parseOffset(flag, text string) (wire.SeekTarget, int64, error) {
	if end, ok := logEnds[units.Keyword(text)]; ok {
		return end, 0, nil
	}
	offset, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || offset < 0 {
		return 0, 0, badUsage("%s must be an offset, earliest or latest, got %q", flag, text)
	}
	return wire.SeekOffset, offset, nil
}

type kafkaGroupSeekCmd struct {
	kafkaGroupArg `embed:""`
	To            *string  `name:"to" aliases:"by-duration" xor:"to" placeholder:"start|end|TIME" help:"Move to the log start, to the end, or to the first record whose timestamp is at or after TIME: \"2026-01-31 08:00\", or 2h for two hours ago."`
	Datetime      *string  `name:"to-datetime" xor:"to" hidden:"" help:"Kafka's name for --to TIME. A time without a zone is in UTC."`
	Earliest      bool     `name:"to-earliest" xor:"to" hidden:"" help:"Kafka's name for --to start."`
	Latest        bool     `name:"to-latest" xor:"to" hidden:"" help:"Kafka's name for --to end."`
	Offset        *string  `name:"to-offset" xor:"to" placeholder:"N" help:"Read the record at offset N next."`
	Shift         *int64   `name:"shift-by" xor:"to" placeholder:"N" help:"Move each committed offset by N; a negative N rewinds."`
	Group         *string  `name:"to-group" xor:"to" placeholder:"GROUP" help:"Copy the committed offsets of another group."`
	File          *string  `name:"to-file" aliases:"from-file" xor:"to" placeholder:"FILE" help:"Take the offsets from lines of TOPIC PARTITION OFFSET, separated by spaces or commas, or from the --json output of describe or seek. - is standard input."`
	Topics        []string `name:"topic" short:"t" aliases:"topics" sep:"none" placeholder:"TOPIC[:0,1]" help:"Move only on this topic, or on these of its partitions. Repeat it, or separate topics with commas. Default: all of the group's topics."`
	DryRun        bool     `name:"dry-run" help:"Show the new offsets without committing them."`
	groupKindFlag `embed:""`
	confirmFlag   `embed:""`
}

// Run moves the group, and prints the old and new offsets.
func (c *kafkaGroupSeekCmd) Run(inv *invocation) error {
	seek, err := c.request()
	if err != nil {
		return err
	}
	var file offsetsFile
	if c.File != nil {
		file, err = readOffsetsFile(inv, *c.File)
		if err != nil {
			return failed(err, "read the offsets in %s", *c.File)
		}
		seek.Offsets = file.positions
	}
	change, err := c.apply(inv, seek)
	if err == nil && (file.wholeGroup || seek.To == wire.SeekGroup) {
		err = inv.finishRestore(&seek, file.uncommitted, change)
	}
	if err != nil {
		return err
	}
	var rows [][]string
	var clamped uint64
	for _, o := range change.Offsets {
		if o.Clamped {
			clamped++
		}
		rows = append(rows, []string{o.Topic, fmt.Sprint(o.PartitionID), offsetText(o.Previous, "-"), offsetText(o.Offset, "-")})
	}
	inv.out.Sheet(output.Sheet{
		Header: []string{"Topic", "Partition", "Previous Offset", "New Offset"}, Rows: rows, Doc: apijson.KafkaGroupChangeOf(change, c.DryRun),
	})
	if c.DryRun {
		inv.out.Line("Dry run: nothing was committed.")
	}
	if clamped > 0 {
		inv.warn("in %s the target is outside the log, so the new offset is the log start or the end", plural(clamped, "partition"))
	}
	if change.MembersCount > 0 {
		inv.warn("the group has %s; stop them before you seek", plural(change.MembersCount, "active member"))
	}
	return nil
}

func (c *kafkaGroupSeekCmd) apply(inv *invocation, seek wire.SeekKafkaGroup) (*wire.KafkaGroupChange, error) {
	_, err := inv.connect()
	if err != nil {
		return nil, err
	}
	if c.Kind != kindKafka {
		return inv.seekIggyGroup(c.Kind, seek, func(m *movement) error { return c.review(inv, m) })
	}
	change, err := c.seekKafkaGroup(inv, seek)
	if err != nil {
		return nil, err
	}
	if len(seek.Topics) > 0 { // which creates a missing group
		if advice := inv.namesakeAdvice(c.Name, seek.Topics); advice != "" {
			inv.warn("this applies to the Kafka group. %s", advice)
		}
	}
	return change, nil
}

func (c *kafkaGroupSeekCmd) review(inv *invocation, m *movement) error {
	flag := confirmFlag{Yes: c.Yes || c.DryRun}
	return flag.acceptEffects(inv, "Change the offsets?", m.effects("group "+c.Name)...)
}

// seekKafkaGroup commits the offsets that it has reviewed, even if the log has grown since.
func (c *kafkaGroupSeekCmd) seekKafkaGroup(inv *invocation, seek wire.SeekKafkaGroup) (*wire.KafkaGroupChange, error) {
	seek.DryRun = true
	plan, err := inv.conn.SeekKafkaGroup(inv.ctx, seek)
	if err != nil {
		return nil, inv.groupFailed(err, "seek", c.Name)
	}
	if plan.MembersCount > 0 && !c.DryRun { // they may commit and leave before the server would refuse the change
		reason := fmt.Sprintf("group %q has active members (%d): stop them first", c.Name, plan.MembersCount)
		return nil, inv.groupFailed(&wire.Refusal{Code: wire.ErrConsumerGroupPartitionNotOwned, Reason: reason}, "seek", c.Name)
	}
	commit := wire.SeekKafkaGroup{Name: seek.Name, To: wire.SeekOffsets}
	for _, o := range plan.Offsets {
		commit.Offsets = append(commit.Offsets, o.KafkaPosition)
	}
	err = c.review(inv, inv.kafkaMovement(plan))
	if err != nil || c.DryRun {
		return plan, err
	}
	done, err := inv.conn.SeekKafkaGroup(inv.ctx, commit)
	if err != nil {
		return nil, inv.groupFailed(err, "seek", c.Name)
	}
	plan.MembersCount = done.MembersCount
	return plan, nil
}

func (c *kafkaGroupSeekCmd) request() (q wire.SeekKafkaGroup, err error) {
	q.Name, q.DryRun = c.Name, c.DryRun
	if q.Topics, err = parseTopicPartitions(c.Topics); err != nil {
		return q, err
	}
	switch {
	case c.Earliest:
		q.To = wire.SeekStart
	case c.Latest:
		q.To = wire.SeekEnd
	case c.To != nil:
		if q.To = logEnds[units.Keyword(*c.To)]; q.To == 0 {
			q.To = wire.SeekTime
			q.Value, err = parseSeekTime("--to must be start, end or a time", *c.To, time.Now())
		}
	case c.Datetime != nil:
		q.To = wire.SeekTime
		q.Value, err = parseSeekTime("--to-datetime must be a time", *c.Datetime, time.Now().UTC())
	case c.Offset != nil:
		q.To, q.Value, err = parseOffset("--to-offset", *c.Offset)
	case c.Shift != nil:
		q.To, q.Value = wire.SeekShift, *c.Shift
	case c.Group != nil:
		q.To, q.Source = wire.SeekGroup, *c.Group
	case c.File != nil:
		q.To = wire.SeekOffsets
	default:
		err = badUsage("choose a target with --to, --to-offset, --shift-by, --to-group or --to-file")
	}
	return q, err
}

// parseSeekTime refuses the times 0 and 1, which are more likely meant as offsets.
func parseSeekTime(expected, text string, now time.Time) (int64, error) {
	us, err := units.ParseTime(text, now)
	if err == nil && us <= 1 && isDigits(strings.TrimSpace(text)) {
		err = fmt.Errorf("%d is ambiguous", us)
	}
	if err != nil {
		return 0, badUsage("%s; for an offset, use --to-offset: %v", expected, err)
	}
	return int64(min(us, math.MaxInt64)), nil
}

// parseTopicPartitions reads lists such as "orders:0,1,payments". After a colon, numbers are partitions up to the next name.
func parseTopicPartitions(lists []string) (topics []wire.KafkaPartitions, _ error) {
	whole := map[string]bool{}
	for _, list := range lists {
		words, current := units.SplitList(list), ""
		if len(words) == 0 {
			return nil, badUsage("--topic is empty") // which must not select all topics
		}
		for _, word := range words {
			name, partition, partial := strings.Cut(word, ":")
			if current != "" && isDigits(word) {
				name, partition, partial = current, word, true
			}
			name, current = strings.TrimSpace(name), ""
			at := slices.IndexFunc(topics, func(t wire.KafkaPartitions) bool { return t.Topic == name })
			if at < 0 {
				at, topics = len(topics), append(topics, wire.KafkaPartitions{Topic: name})
			}
			if !partial {
				whole[name] = true
				continue
			}
			id, err := strconv.ParseUint(strings.TrimSpace(partition), 10, 32)
			if err != nil {
				return nil, badUsage("--topic %q: %q is not a partition; write TOPIC or TOPIC:0,1", list, partition)
			}
			current, topics[at].Partitions = name, append(topics[at].Partitions, uint32(id))
		}
	}
	for i := range topics {
		if whole[topics[i].Topic] {
			topics[i].Partitions = nil
		}
	}
	return topics, nil
}

func readOffsetsFile(inv *invocation, name string) (offsetsFile, error) {
	var in io.Reader = inv.stdin
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return offsetsFile{}, err
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, maxOffsetsFile+1))
	if err == nil && len(text) > maxOffsetsFile {
		err = fmt.Errorf("the file exceeds %s", units.Size(maxOffsetsFile))
	}
	if err == nil {
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return offsetsFile{}, err
	}
	return parseOffsets(text)
}

// parseOffsets reads rpk's lines, the CSV of kafka-consumer-groups.sh --export, or this tool's JSON. Lines may have a header and comments.
func parseOffsets(text []byte) (file offsetsFile, _ error) {
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return parseOffsetsJSON(text)
	}
	separator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`,;"`, r) } // none is part of a Kafka name
	lines := bufio.NewScanner(bytes.NewReader(text))
	lines.Buffer(nil, len(text)+1)
	for number := 1; lines.Scan(); number++ {
		line, _, _ := strings.Cut(lines.Text(), "#")
		fields := strings.FieldsFunc(line, separator)
		if len(fields) == 0 || len(file.positions) == 0 && strings.EqualFold(strings.Join(fields, " "), "topic partition offset") {
			continue
		}
		if len(fields) == 3 {
			partition, partitionErr := strconv.ParseUint(fields[1], 10, 32)
			offset, offsetErr := strconv.ParseUint(fields[2], 10, 63)
			if partitionErr == nil && offsetErr == nil {
				file.positions = append(file.positions, wire.KafkaPosition{Topic: fields[0], PartitionID: uint32(partition), Offset: int64(offset)})
				continue
			}
		}
		return offsetsFile{}, fmt.Errorf("line %d must be TOPIC PARTITION OFFSET, got %.80q", number, line)
	}
	return file, lines.Err()
}

func parseOffsetsJSON(text []byte) (file offsetsFile, _ error) {
	var doc struct {
		Name        *string
		Uncommitted []apijson.KafkaPartitions
		Offsets     []struct {
			Topic     string
			Partition *uint32 `json:"partition_id"`
			Offset    *int64
			Committed *int64 `json:"committed_offset"`
		}
	}
	if err := json.Unmarshal(text, &doc); err != nil {
		return offsetsFile{}, fmt.Errorf("not the --json output of \"group describe\" or \"group seek\": %w", err)
	}
	file = offsetsFile{wholeGroup: doc.Name != nil, uncommitted: map[topicPartition]bool{}}
	for _, t := range doc.Uncommitted {
		for _, id := range t.Partitions {
			file.uncommitted[topicPartition{t.Topic, id}] = true
		}
	}
	for i, o := range doc.Offsets {
		if o.Partition == nil {
			return offsetsFile{}, fmt.Errorf("offsets[%d] has no partition_id", i)
		}
		if offset := cmp.Or(o.Offset, o.Committed); offset != nil { // a partition may be assigned without a commit
			file.positions = append(file.positions, wire.KafkaPosition{Topic: o.Topic, PartitionID: *o.Partition, Offset: *offset})
		}
	}
	return file, nil
}
