package lookup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// boundKind says what the number of a bound is relative to.
type boundKind int

const (
	Unbounded  boundKind = iota
	AtOffset             // an offset
	AfterStart           // offsets after the start of the log
	BeforeEnd            // offsets before its end when the command starts
	AtTime               // a record timestamp in milliseconds
)

// Bound is one end of an [OffsetRange].
type Bound struct {
	Kind boundKind
	N    uint64
}

// OffsetRange is the --offset of "topic consume". to is exclusive.
type OffsetRange struct{ From, To Bound }

// DependsOnEnd reports whether the range stops at, or counts back from, the end that a partition has when the command starts.
func (r OffsetRange) DependsOnEnd() bool {
	return r.To.Kind == BeforeEnd || r.To.Kind == AtTime || r.From.Kind == BeforeEnd && r.From.N > 0
}

func ParseOffsetRange(text string, now time.Time) (r OffsetRange, err error) {
	text = strings.TrimSpace(text)
	if times, ok := strings.CutPrefix(text, "@"); ok {
		r, err = parseTimeRange(times, now)
	} else {
		from, to, _ := strings.Cut(text, ":")
		if r.From, err = parseOffsetBound(cmp.Or(from, "start")); err == nil && to != "" {
			r.To, err = parseOffsetBound(to)
		}
	}
	if err == nil && r.From.Kind == r.To.Kind && r.To.Kind != BeforeEnd && r.To.N < r.From.N {
		err = errors.New("the range ends before it starts")
	}
	return r, err
}

func parseOffsetBound(text string) (Bound, error) {
	b, digits := Bound{Kind: AtOffset}, text
	switch word := strings.ToLower(text); {
	case word == "start" || word == "earliest" || word == "oldest" || word == "beginning":
		return Bound{Kind: AfterStart}, nil
	case word == "end" || word == "latest" || word == "newest":
		return Bound{Kind: BeforeEnd}, nil
	case text[0] == '+':
		b.Kind, digits = AfterStart, text[1:]
	case text[0] == '-':
		b.Kind, digits = BeforeEnd, text[1:]
	}
	var err error
	if b.N, err = strconv.ParseUint(digits, 10, 63); err != nil {
		return b, fmt.Errorf("expected start, end, N, +N, -N or @TIME, got %q", text)
	}
	return b, nil
}

// parseTimeRange reads TIME or TIME:TIME. Times may contain colons, so it tries each one as the separator.
func parseTimeRange(text string, now time.Time) (OffsetRange, error) {
	parse := func(text string) (Bound, error) {
		us, err := units.ParseTime(strings.TrimPrefix(text, "-"), now)
		return Bound{AtTime, us / 1000}, err
	}
	from, wholeErr := parse(text)
	if wholeErr == nil {
		return OffsetRange{From: from}, nil
	}
	for i := len(text) - 1; i >= 0; i-- {
		if text[i] != ':' {
			continue
		}
		r, err := OffsetRange{From: Bound{Kind: AfterStart}}, error(nil)
		if i > 0 {
			if r.From, err = parse(text[:i]); err != nil {
				continue
			}
		}
		to := strings.TrimPrefix(text[i+1:], "@")
		length, notDuration := units.ParseInterval(to)
		switch {
		case core.SameKeyword(to, "end"):
			r.To = Bound{Kind: BeforeEnd}
		case i > 0 && notDuration == nil && !core.IsDigits(to) && to[0] != '-':
			r.To = Bound{AtTime, r.From.N + uint64(length.Milliseconds())}
		default:
			r.To, err = parse(to)
		}
		if err == nil {
			return r, nil
		}
	}
	return OffsetRange{}, wholeErr
}

// offsetIn returns the offset of a bound that is not a time, in a log with the offsets from start to before end.
func (b Bound) offsetIn(start, end uint64) uint64 {
	switch b.Kind {
	case AfterStart:
		return start + b.N
	case BeforeEnd:
		return max(start, end-min(end, b.N))
	case Unbounded, AtOffset, AtTime:
	}
	return max(start, b.N)
}

// Span is what remains to be read of a partition.
type Span struct {
	Next, End uint64
	Future    bool // it ends after the partition's current end
}

// FindSpan resolves a range to the offsets of one partition.
func FindSpan(ctx context.Context, conn *client.Client, t core.TopicArgs, partition uint32, r OffsetRange) (s Span, err error) {
	end, err := EndOf(ctx, conn, t, partition)
	if err != nil {
		return s, err
	}
	from := wire.FromFirst()
	if r.From.Kind == AtTime { // a record's timestamp is not after its append time, unless the producer's clock is ahead
		from = wire.FromTimestamp(r.From.N * 1000)
	}
	start, err := Position(ctx, conn, t, partition, from, 1)
	if err != nil {
		return s, err
	}
	if s.Next = start; r.From.Kind != AtTime {
		s.Next = r.From.offsetIn(start, end)
	}
	switch r.To.Kind {
	case Unbounded:
		s.End = math.MaxUint64
	case AtTime:
		s.End = end
	case AtOffset, AfterStart, BeforeEnd:
		s.End = r.To.offsetIn(start, end)
	}
	if s.Future = s.End > end; s.Future && r.To.Kind != Unbounded && IsStable(ctx, conn, t, partition, s.End) {
		// The range ends in markers or aborted records. A transaction may have committed since the end was read.
		end, err = EndOf(ctx, conn, t, partition)
		s.End, s.Future = min(s.End, end), false
	}
	return s, err
}

// IsStable reports whether the last stable offset is known to have reached end, so that no more records can appear before it.
func IsStable(ctx context.Context, conn *client.Client, t core.TopicArgs, partition uint32, end uint64) bool {
	polled, err := conn.Poll(ctx, client.PollRequest{ // an empty reply has the last offset of the log, even if it is not a record's
		Stream: t.Stream.Name(), Topic: t.Topic.Name(), Partition: partition, Strategy: wire.FromOffset(end + 1), Count: 1,
	})
	if err != nil {
		return false
	}
	defer polled.Release()
	if polled.CurrentOffset == 0 || polled.CurrentOffset+1 < end { // an empty log reports 0 too
		return false
	}
	blocked, err := conn.BlockedPartitions(ctx, t.Stream.Name(), t.Topic.Name())
	inRange := func(p wire.BlockedPartition) bool { return p.PartitionID == partition && uint64(p.FirstOffset) < end }
	return err == nil && blocked.Unavailable == 0 && int(blocked.Total) == len(blocked.Partitions) &&
		!slices.ContainsFunc(blocked.Partitions, inRange)
}

func (b Bound) KafkaOffset() kgo.Offset {
	offset, n := kgo.NewOffset(), int64(b.N)
	switch b.Kind {
	case AtOffset:
		return offset.At(n)
	case BeforeEnd:
		return offset.AtEnd().Relative(-n)
	case AtTime:
		return offset.AfterMilli(n)
	case AfterStart, Unbounded:
	}
	return offset.AtStart().Relative(n)
}
