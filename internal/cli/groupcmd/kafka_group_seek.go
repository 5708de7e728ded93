package groupcmd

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
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// maxOffsetsFile is the size limit of the file of "group seek --to-file".
const maxOffsetsFile = 32 << 20

type kafkaGroupSeekCmd struct {
	kafkaGroupArg      `embed:""`
	To                 *string  `name:"to" aliases:"by-duration" xor:"to" placeholder:"start|end|TIME" help:"Move to the log start, to the end, or to the first record whose timestamp is at or after TIME: \"2026-01-31 08:00\", or 2h for two hours ago."`
	Datetime           *string  `name:"to-datetime" xor:"to" hidden:"" help:"Kafka's name for --to TIME. A time without a zone is in UTC."`
	Earliest           bool     `name:"to-earliest" xor:"to" hidden:"" help:"Kafka's name for --to start."`
	Latest             bool     `name:"to-latest" xor:"to" hidden:"" help:"Kafka's name for --to end."`
	Offset             *string  `name:"to-offset" xor:"to" placeholder:"N" help:"Read the record at offset N next."`
	Shift              *int64   `name:"shift-by" xor:"to" placeholder:"N" help:"Move each committed offset by N; a negative N rewinds."`
	Group              *string  `name:"to-group" xor:"to" placeholder:"GROUP" help:"Copy the committed offsets of another group."`
	File               *string  `name:"to-file" aliases:"from-file" xor:"to" placeholder:"FILE" help:"Take the offsets from lines of TOPIC PARTITION OFFSET, separated by spaces or commas, or from the --json output of describe or seek. - is standard input."`
	Topics             []string `name:"topic" short:"t" aliases:"topics" sep:"none" placeholder:"TOPIC[:0,1]" help:"Move only on this topic, or on these of its partitions. Repeat it, or separate topics with commas. Default: all of the group's topics."`
	DryRun             bool     `name:"dry-run" help:"Show the new offsets without committing them."`
	groupKindFlag      `embed:""`
	review.ConfirmFlag `embed:""`
}

// Run moves the group, and prints the old and new offsets.
func (c *kafkaGroupSeekCmd) Run(inv *core.Invocation) error {
	seek, err := c.request()
	if err != nil {
		return err
	}
	var file offsetsFile
	if c.File != nil {
		file, err = readOffsetsFile(inv, *c.File)
		if err != nil {
			return core.Failed(err, "read the offsets in %s", *c.File)
		}
		seek.Offsets = file.positions
	}
	change, err := c.apply(inv, seek)
	if err == nil && (file.wholeGroup || seek.To == wire.SeekGroup) {
		err = finishRestore(inv, &seek, file.uncommitted, change)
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
		rows = append(rows, []string{o.Topic, fmt.Sprint(o.PartitionID), render.OffsetText(o.Previous, "-"), render.OffsetText(o.Offset, "-")})
	}
	inv.Out.Sheet(output.Sheet{
		Header: []string{"Topic", "Partition", "Previous Offset", "New Offset"}, Rows: rows, Doc: apijson.KafkaGroupChangeOf(change, c.DryRun),
	})
	if c.DryRun {
		inv.Out.Line("Dry run: nothing was committed.")
	}
	if clamped > 0 {
		inv.Warn("in %s the target is outside the log, so the new offset is the log start or the end", render.Plural(clamped, "partition"))
	}
	if change.MembersCount > 0 {
		inv.Warn("the group has %s; stop them before you seek", render.Plural(change.MembersCount, "active member"))
	}
	return nil
}

func (c *kafkaGroupSeekCmd) apply(inv *core.Invocation, seek wire.SeekKafkaGroup) (*wire.KafkaGroupChange, error) {
	_, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	if c.Kind != kindKafka {
		return seekIggyGroup(inv, c.Kind, seek, func(m *review.Movement) error { return c.review(inv, m) })
	}
	change, err := c.seekKafkaGroup(inv, seek)
	if err != nil {
		return nil, err
	}
	if len(seek.Topics) > 0 { // which creates a missing group
		if advice := namesakeAdvice(inv, c.Name, seek.Topics); advice != "" {
			inv.Warn("this applies to the Kafka group. %s", advice)
		}
	}
	return change, nil
}

func (c *kafkaGroupSeekCmd) review(inv *core.Invocation, m *review.Movement) error {
	flag := review.ConfirmFlag{Yes: c.Yes || c.DryRun}
	return flag.AcceptEffects(inv, "Change the offsets?", m.Effects("group "+c.Name)...)
}

// seekKafkaGroup commits the offsets that it has reviewed, even if the log has grown since.
func (c *kafkaGroupSeekCmd) seekKafkaGroup(inv *core.Invocation, seek wire.SeekKafkaGroup) (*wire.KafkaGroupChange, error) {
	seek.DryRun = true
	plan, err := inv.Conn.SeekKafkaGroup(inv.Ctx, seek)
	if err != nil {
		return nil, groupFailed(inv, err, "seek", c.Name)
	}
	if plan.MembersCount > 0 && !c.DryRun { // they may commit and leave before the server would refuse the change
		reason := fmt.Sprintf("group %q has active members (%d): stop them first", c.Name, plan.MembersCount)
		return nil, groupFailed(inv, &wire.Refusal{Code: wire.ErrConsumerGroupPartitionNotOwned, Reason: reason}, "seek", c.Name)
	}
	commit := wire.SeekKafkaGroup{Name: seek.Name, To: wire.SeekOffsets}
	for _, o := range plan.Offsets {
		commit.Offsets = append(commit.Offsets, o.KafkaPosition)
	}
	err = c.review(inv, review.KafkaMovement(inv, plan))
	if err != nil || c.DryRun {
		return plan, err
	}
	done, err := inv.Conn.SeekKafkaGroup(inv.Ctx, commit)
	if err != nil {
		return nil, groupFailed(inv, err, "seek", c.Name)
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
		if q.To = core.LogEnds[units.Keyword(*c.To)]; q.To == 0 {
			q.To = wire.SeekTime
			q.Value, err = parseSeekTime("--to must be start, end or a time", *c.To, time.Now())
		}
	case c.Datetime != nil:
		q.To = wire.SeekTime
		q.Value, err = parseSeekTime("--to-datetime must be a time", *c.Datetime, time.Now().UTC())
	case c.Offset != nil:
		q.To, q.Value, err = core.ParseOffset("--to-offset", *c.Offset)
	case c.Shift != nil:
		q.To, q.Value = wire.SeekShift, *c.Shift
	case c.Group != nil:
		q.To, q.Source = wire.SeekGroup, *c.Group
	case c.File != nil:
		q.To = wire.SeekOffsets
	default:
		err = core.BadUsage("choose a target with --to, --to-offset, --shift-by, --to-group or --to-file")
	}
	return q, err
}

// parseSeekTime refuses the times 0 and 1, which are more likely meant as offsets.
func parseSeekTime(expected, text string, now time.Time) (int64, error) {
	us, err := units.ParseTime(text, now)
	if err == nil && us <= 1 && core.IsDigits(strings.TrimSpace(text)) {
		err = fmt.Errorf("%d is ambiguous", us)
	}
	if err != nil {
		return 0, core.BadUsage("%s; for an offset, use --to-offset: %v", expected, err)
	}
	return int64(min(us, math.MaxInt64)), nil
}

// parseTopicPartitions reads lists such as "orders:0,1,payments". After a colon, numbers are partitions up to the next name.
func parseTopicPartitions(lists []string) (topics []wire.KafkaPartitions, _ error) {
	whole := map[string]bool{}
	for _, list := range lists {
		words, current := units.SplitList(list), ""
		if len(words) == 0 {
			return nil, core.BadUsage("--topic is empty") // which must not select all topics
		}
		for _, word := range words {
			name, partition, partial := strings.Cut(word, ":")
			if current != "" && core.IsDigits(word) {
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
				return nil, core.BadUsage("--topic %q: %q is not a partition; write TOPIC or TOPIC:0,1", list, partition)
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

func readOffsetsFile(inv *core.Invocation, name string) (offsetsFile, error) {
	var in io.Reader = inv.In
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
