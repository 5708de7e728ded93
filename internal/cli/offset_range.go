package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
)

// boundKind says what the number of a bound is relative to.
type boundKind int

const (
	unbounded  boundKind = iota
	atOffset             // an offset
	afterStart           // offsets after the start of the log
	beforeEnd            // offsets before its end when the command starts
	atTime               // a record timestamp in milliseconds
)

type bound struct {
	kind boundKind
	n    uint64
}

// offsetRange is the --offset of "topic consume". to is exclusive.
type offsetRange struct{ from, to bound }

// dependsOnEnd reports whether the range stops at, or counts back from, the end that a partition has when the command starts.
func (r offsetRange) dependsOnEnd() bool {
	return r.to.kind == beforeEnd || r.to.kind == atTime || r.from.kind == beforeEnd && r.from.n > 0
}

func parseOffsetRange(text string, now time.Time) (r offsetRange, err error) {
	text = strings.TrimSpace(text)
	if times, ok := strings.CutPrefix(text, "@"); ok {
		r, err = parseTimeRange(times, now)
	} else {
		from, to, _ := strings.Cut(text, ":")
		if r.from, err = parseOffsetBound(cmp.Or(from, "start")); err == nil && to != "" {
			r.to, err = parseOffsetBound(to)
		}
	}
	if err == nil && r.from.kind == r.to.kind && r.to.kind != beforeEnd && r.to.n < r.from.n {
		err = errors.New("the range ends before it starts")
	}
	return r, err
}

func parseOffsetBound(text string) (bound, error) {
	b, digits := bound{kind: atOffset}, text
	switch word := strings.ToLower(text); {
	case word == "start" || word == "earliest" || word == "oldest" || word == "beginning":
		return bound{kind: afterStart}, nil
	case word == "end" || word == "latest" || word == "newest":
		return bound{kind: beforeEnd}, nil
	case text[0] == '+':
		b.kind, digits = afterStart, text[1:]
	case text[0] == '-':
		b.kind, digits = beforeEnd, text[1:]
	}
	var err error
	if b.n, err = strconv.ParseUint(digits, 10, 63); err != nil {
		return b, fmt.Errorf("expected start, end, N, +N, -N or @TIME, got %q", text)
	}
	return b, nil
}

// parseTimeRange reads TIME or TIME:TIME. Times may contain colons, so it tries each one as the separator.
func parseTimeRange(text string, now time.Time) (offsetRange, error) {
	parse := func(text string) (bound, error) {
		us, err := units.ParseTime(strings.TrimPrefix(text, "-"), now)
		return bound{atTime, us / 1000}, err
	}
	from, wholeErr := parse(text)
	if wholeErr == nil {
		return offsetRange{from: from}, nil
	}
	for i := len(text) - 1; i >= 0; i-- {
		if text[i] != ':' {
			continue
		}
		r, err := offsetRange{from: bound{kind: afterStart}}, error(nil)
		if i > 0 {
			if r.from, err = parse(text[:i]); err != nil {
				continue
			}
		}
		to := strings.TrimPrefix(text[i+1:], "@")
		length, notDuration := units.ParseInterval(to)
		switch {
		case sameKeyword(to, "end"):
			r.to = bound{kind: beforeEnd}
		case i > 0 && notDuration == nil && !isDigits(to) && to[0] != '-':
			r.to = bound{atTime, r.from.n + uint64(length.Milliseconds())}
		default:
			r.to, err = parse(to)
		}
		if err == nil {
			return r, nil
		}
	}
	return offsetRange{}, wholeErr
}

// offsetIn returns the offset of a bound that is not a time, in a log with the offsets from start to before end.
func (b bound) offsetIn(start, end uint64) uint64 {
	switch b.kind {
	case afterStart:
		return start + b.n
	case beforeEnd:
		return max(start, end-min(end, b.n))
	case unbounded, atOffset, atTime:
	}
	return max(start, b.n)
}
