package units

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Lengths of the calendar units that Iggy uses: a year of 365.25 days, a month of a twelfth of it.
const (
	secondsPerYear  = 31_557_600
	secondsPerMonth = 2_630_016
	secondsPerDay   = 86_400
)

// Duration writes a number of microseconds in words, largest unit first: "1day 2h", "1h 30m", "5s 20ms", "0s".
func Duration(us uint64) string { return duration(us, true) }

// DurationInDays is like Duration, but keeps 90days as it was typed: it uses months and years only if they leave no remainder.
func DurationInDays(us uint64) string {
	return duration(us, us%(secondsPerYear*1e6)%(secondsPerMonth*1e6) == 0)
}

func duration(us uint64, calendar bool) string {
	if us == 0 {
		return "0s"
	}
	var b strings.Builder
	add := func(n uint64, unit string, plural bool) {
		if n == 0 {
			return
		}
		if b.Len() > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(strconv.FormatUint(n, 10))
		b.WriteString(unit)
		if plural && n > 1 {
			b.WriteByte('s')
		}
	}
	seconds, rest := us/1e6, us%1e6
	if calendar {
		add(seconds/secondsPerYear, "year", true)
		seconds %= secondsPerYear
		add(seconds/secondsPerMonth, "month", true)
		seconds %= secondsPerMonth
	}
	add(seconds/secondsPerDay, "day", true)
	seconds %= secondsPerDay
	add(seconds/3600, "h", false)
	add(seconds%3600/60, "m", false)
	add(seconds%60, "s", false)
	add(rest/1000, "ms", false)
	add(rest%1000, "us", false)
	return b.String()
}

// Expiry is [Duration] for a limit, where 0 and the largest number have words.
func Expiry(us uint64) string {
	switch us {
	case ServerDefault:
		return "server_default"
	case Unlimited:
		return "unlimited"
	}
	return Duration(us)
}

// ParseDuration reads "90s", "1.5h", "1day 2h" or "PT2H" (ISO 8601) and returns microseconds. A number other than 0 needs a unit.
func ParseDuration(s string) (uint64, error) {
	ns, ok := parseNanos(s)
	if !ok {
		return 0, notDuration(s)
	}
	return ns / 1000, nil
}

// ParseInterval is [ParseDuration] for a [time.Duration].
func ParseInterval(s string) (time.Duration, error) {
	ns, ok := parseNanos(s)
	if !ok || ns > math.MaxInt64 {
		return 0, notDuration(s)
	}
	return time.Duration(ns), nil
}

func notDuration(s string) error {
	return fmt.Errorf("%q is not a duration: expected numbers with units, such as 30s, 15m or 1day 2h", s)
}

// ParseExpiry adds up the words of an expiry ("1day", "1hour"). One word may be "unlimited" (also "none", "never", "-1")
// or "server_default"; no words at all mean "server_default".
func ParseExpiry(words []string) (uint64, error) {
	if len(words) == 0 {
		return ServerDefault, nil
	}
	text := strings.Join(words, " ")
	if IsUnlimited(text) {
		return Unlimited, nil
	}
	if n, err := strconv.ParseUint(text, 10, 64); err == nil && n > 0 {
		return 0, fmt.Errorf("expiry %q is not a duration: it needs a unit, such as %[2]sms or 7days", text, text)
	}
	if us, err := ParseDuration(text); err == nil {
		text = strconv.FormatUint(us, 10) + "us"
	}
	us, err := wire.ParseExpiry(text)
	if err != nil {
		return 0, fmt.Errorf("expiry %q is not a duration of less than 136 years: expected numbers with units, such as 7days or 1h 30m, or "+
			"unlimited or server_default",
			strings.Join(words, " "))
	}
	return us, nil
}
