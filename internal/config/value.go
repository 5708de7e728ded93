package config

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
)

// ByteSize is a number of bytes.
type ByteSize int64

// String renders the size in the largest unit that divides it, binary or decimal: 64 MiB, 500 MB.
func (b ByteSize) String() string {
	units := []struct {
		name string
		n    ByteSize
	}{{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"KB", 1e3}}
	for _, u := range units {
		if b != 0 && b%u.n == 0 {
			return strconv.FormatInt(int64(b/u.n), 10) + " " + u.name
		}
	}
	return strconv.FormatInt(int64(b), 10) + " B"
}

var errNotDuration = errors.New("not a duration")

// ParseDuration reads "10 s", "1.5h", "7 days", "500ms"; "none", "unlimited",
// "disabled" and "0" are zero. A number without a unit other than 0 is refused. Case does not matter, so M is a minute.
func ParseDuration(s string) (time.Duration, error) {
	t := strings.ToLower(strings.TrimSpace(s))
	if t == "none" || t == "disabled" || units.IsUnlimited(t) {
		return 0, nil
	}
	return units.ParseInterval(t)
}

// FormatDuration is the inverse of ParseDuration for whole units.
func FormatDuration(d time.Duration) string {
	if d == 0 {
		return "0 s"
	}
	units := []struct {
		name string
		n    time.Duration
	}{{"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}, {"us", time.Microsecond}, {"ns", 1}}
	for _, u := range units {
		if d%u.n == 0 {
			return strconv.FormatInt(int64(d/u.n), 10) + " " + u.name
		}
	}
	return d.String()
}

var errNotSize = errors.New("not a size")

// ParseSize reads "64 MiB", "2 MB", "1.5 Gi" or a number of bytes; "none",
// "unlimited" and "0" are zero.
func ParseSize(s string) (ByteSize, error) {
	if units.Keyword(s) == "none" || units.IsUnlimited(s) {
		return 0, nil
	}
	n, err := units.ParseSize(s)
	if err != nil || n > math.MaxInt64 {
		return 0, errNotSize
	}
	return ByteSize(n), nil
}

// The conversions below take what TOML gives (string, bool, int64, float64,
// []any) or the string of a variable.

func toString(v any) (string, error) {
	switch x := v.(type) {
	case string:
		return x, nil
	case int64, float64, bool:
		return fmt.Sprint(x), nil
	}
	return "", errors.New("not a string")
}

func toBool(v any) (bool, error) {
	switch x := v.(type) {
	case bool:
		return x, nil
	case string, int64:
		return units.ParseBool(fmt.Sprint(x))
	}
	return false, errors.New("not true or false")
}

func toInt(v any) (int64, error) {
	switch x := v.(type) {
	case int64:
		return x, nil
	case string:
		return strconv.ParseInt(strings.TrimSpace(x), 10, 64)
	}
	return 0, errors.New("not an integer")
}

func toDuration(v any) (time.Duration, error) {
	switch x := v.(type) {
	case string:
		return ParseDuration(x)
	case int64:
		if x == 0 || isUnlimited(x) {
			return 0, nil
		}
	}
	return 0, errNotDuration
}

func toSize(v any) (ByteSize, error) {
	switch x := v.(type) {
	case string:
		return ParseSize(x)
	case int64:
		if x >= 0 || isUnlimited(x) {
			return ByteSize(max(x, 0)), nil
		}
	}
	return 0, errNotSize
}

// toList reads a TOML array, or "[a, b]" / "a, b" of a variable; quotes around
// an element are optional.
func toList(v any) ([]string, error) {
	switch x := v.(type) {
	case []any:
		out := make([]string, 0, len(x))
		for _, e := range x {
			s, err := toString(e)
			if err != nil {
				return nil, errors.New("not a list of strings")
			}
			out = append(out, s)
		}
		return out, nil
	case []string:
		return x, nil
	case string:
		t := strings.TrimSpace(x)
		if strings.HasPrefix(t, "[") != strings.HasSuffix(t, "]") {
			return nil, errors.New("not a list")
		}
		t = strings.TrimSuffix(strings.TrimPrefix(t, "["), "]")
		var out []string
		for part := range strings.SplitSeq(t, ",") {
			p := strings.TrimSpace(part)
			if len(p) >= 2 && (p[0] == '"' || p[0] == '\'') && p[len(p)-1] == p[0] {
				p = p[1 : len(p)-1]
			}
			if p != "" {
				out = append(out, p)
			}
		}
		return out, nil
	}
	return nil, errors.New("not a list")
}
