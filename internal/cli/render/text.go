package render

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/wire"
)

// Plural writes "1 partition" or "3 partitions".
func Plural[N uint32 | uint64](n N, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

func LowerCase(names []string) (lower []string) {
	for _, name := range names {
		lower = append(lower, strings.ToLower(name))
	}
	return lower
}

func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// NodeList joins names with commas, or is "-".
func NodeList(names []string) string {
	if len(names) == 0 {
		return "-"
	}
	return strings.Join(names, ", ")
}

// Waited writes for how long messages have been waiting, in whole seconds: what waits at all has waited one.
func Waited(us uint64) string { return units.Duration((us + 999_999) / 1e6 * 1e6) }

// OffsetText writes an offset or a lag, or absent if there is none.
func OffsetText(offset int64, absent string) string {
	if offset == wire.UnknownOffset {
		return absent
	}
	return strconv.FormatInt(offset, 10)
}

// MostTopicsShown keeps a group's row on the screen; a pipe and --json get all of its topics.
const MostTopicsShown = 5

// MillisText writes a duration. A negative one is unknown.
func MillisText(millis int64) string {
	switch {
	case millis < 0:
		return "unknown"
	case millis < 1000:
		return units.Duration(uint64(millis) * 1000)
	}
	return Waited(uint64(millis) * 1000)
}

// WholeNumber writes a number, or "-" for nil.
func WholeNumber[T uint32 | uint64](n *T) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatUint(uint64(*n), 10)
}

// IDText quotes an id that would break a row or has invisible ends.
func IDText(id string) string {
	if strings.TrimSpace(id) != id || strings.ContainsFunc(id, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(id)
	}
	return id
}
