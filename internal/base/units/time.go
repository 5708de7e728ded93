package units

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	// compactLayouts are those of dates without separators, by their length.
	compactLayouts = map[int]string{8: "20060102", 12: "200601021504", 14: "20060102150405"}
	// dateLayouts have a space for the T between date and time.
	dateLayouts = []string{"2006-1-2 15:04:05", "2006-1-2 15:04", "2006-1-2", "20060102 150405"}
	// spelledLayouts have # for the time of day, and neither the day of the week nor the zone.
	spelledLayouts = []string{"Jan 2 # 2006", "2 Jan # 2006", "2 Jan 2006 #", "Jan 2 2006 #", "2 Jan 2006", "Jan 2 2006"}
	zoneName       = regexp.MustCompile(`^[A-Z]{3,5}$`)
	// zoneSuffix matches a zone after a time of day. Abbreviations such as CST are ambiguous, and are not accepted.
	zoneSuffix = regexp.MustCompile(`^(.*\d) ?(?:Z|UTC|GMT)$|^(.*:[\d.,]+) ?(?:UTC|GMT)?([+-])([012]\d)(?::?([0-5]\d))?$`)
)

// ParseTime reads a point in time as microseconds since 1970: "2026-01-31 08:00", "2026-01-31T08:00:00Z", "2026-01-31 08:00 UTC",
// "20260131", "08:00" for the last time that it was eight, "now", "today", "yesterday", "10m" or "10m ago", or a number of seconds,
// milliseconds, microseconds or nanoseconds since 1970. It also reads the output of date(1), git and JavaScript, HTTP dates, and the
// bracketed times of Kafka's logs. A time without a zone is in the zone of now.
func ParseTime(text string, now time.Time) (us uint64, err error) {
	text = singleSpaced(text)
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	text = strings.TrimPrefix(text, "@") // date(1) marks a time since 1970 so
	if at, ok, err := parseSpelled(strings.ToUpper(text), now.Location()); ok {
		return toMicros(at), err
	}
	if at, ok := parseCalendar(strings.ToUpper(text), now); ok {
		return toMicros(at), nil
	}
	// Eight digits are a mistyped date rather than a second before 1974.
	if n, err := strconv.ParseUint(text, 10, 64); err == nil && len(text) != 8 {
		if us, _, ok := sinceEpoch(n); ok {
			return us, nil
		}
		if n <= 1 { // the usual ways to ask for the beginning
			return n, nil
		}
		return 0, fmt.Errorf("%s is out of range for a time since 1970: write a date, or add a unit for a duration before now, such as 90s", text)
	}
	ago, err := ParseDuration(strings.TrimSuffix(strings.TrimPrefix(text, "-"), "ago"))
	if err != nil {
		return 0, fmt.Errorf("%q is not a time: expected \"2026-01-31 08:00\", 08:00, 2026-01-31T08:00:00Z, or a duration before now, such "+
			"as 10m", text)
	}
	return toMicros(now) - min(ago, toMicros(now)), nil
}

// ParseDate reads those forms of [ParseTime] that begin with a date in digits, and so do not depend on the current time.
func ParseDate(text string, local *time.Location) (time.Time, bool) {
	return parseDate(cutZone(strings.ToUpper(singleSpaced(text)), local))
}

// parseSpelled reads a time in upper case that has the English name of its month. The only zone abbreviations that it accepts are UTC, GMT
// and that of the local zone at that time, because others are ambiguous.
func parseSpelled(text string, local *time.Location) (at time.Time, ok bool, err error) {
	text, _, _ = strings.Cut(text, " (") // JavaScript appends the zone's full name
	var words []string
	zone, abbreviation := local, ""
	for i, word := range strings.Fields(strings.ReplaceAll(text, ", ", " ")) {
		_, notMonth := time.Parse("Jan", word)
		_, notDay := time.Parse("Mon", word)
		if rest, z := cutZone("0:0 "+word, local); rest == "0:0" {
			zone = z
		} else if i > 0 && notMonth != nil && zoneName.MatchString(word) {
			abbreviation = word
		} else if notDay != nil {
			words = append(words, word)
		}
	}
	for _, form := range spelledLayouts {
		for _, clock := range []string{"15:04:05", "15:04", "3:04:05 PM", "3:04 PM"} {
			if at, err = time.ParseInLocation(strings.Replace(form, "#", clock, 1), strings.Join(words, " "), zone); err != nil {
				continue
			}
			if abbreviation == "" {
				return at, true, nil
			}
			// In the hour that repeats when daylight saving time ends, the abbreviation tells which of the two is meant.
			for _, shift := range []time.Duration{0, -time.Hour, time.Hour} {
				other := at.Add(shift)
				if name, _ := other.Zone(); strings.EqualFold(name, abbreviation) && other.Hour() == at.Hour() {
					return other, true, nil
				}
			}
			return time.Time{}, true, fmt.Errorf("the time zone %s is ambiguous: write UTC or an offset such as +01:00", abbreviation)
		}
	}
	return time.Time{}, false, nil
}

func parseDate(text string, zone *time.Location) (time.Time, bool) {
	if layout, ok := compactLayouts[len(text)]; ok && strings.HasPrefix(text, "20") {
		if at, err := time.ParseInLocation(layout, text, zone); err == nil {
			return at, true
		}
	}
	for _, layout := range dateLayouts {
		if at, err := time.ParseInLocation(layout, strings.NewReplacer("T", " ", "/", "-").Replace(text), zone); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}

// parseCalendar reads a date or a time of day in upper case.
func parseCalendar(text string, now time.Time) (time.Time, bool) {
	text, zone := cutZone(text, now.Location())
	year, month, day := now.In(zone).Date()
	switch text {
	case "NOW":
		return now, true
	case "TODAY":
		return time.Date(year, month, day, 0, 0, 0, 0, zone), true
	case "YESTERDAY":
		return time.Date(year, month, day-1, 0, 0, 0, 0, zone), true
	}
	if at, ok := parseDate(text, zone); ok {
		return at, true
	}
	for _, layout := range []string{"15:04:05", "15:04"} {
		if at, err := time.Parse(layout, text); err == nil {
			last := time.Date(year, month, day, at.Hour(), at.Minute(), at.Second(), 0, zone)
			if last.After(now) {
				last = last.AddDate(0, 0, -1)
			}
			return last, true
		}
	}
	return time.Time{}, false
}

func cutZone(text string, local *time.Location) (string, *time.Location) {
	m := zoneSuffix.FindStringSubmatch(text)
	switch {
	case m == nil:
		return text, local
	case m[1] != "":
		return m[1], time.UTC
	}
	hours, _ := strconv.Atoi(m[3] + m[4])
	minutes, _ := strconv.Atoi(m[3] + m[5]) // 0 if there are none
	return m[2], time.FixedZone("", hours*3600+minutes*60)
}

// TimeZoned writes microseconds since 1970 in the local zone, with a label that [ParseTime] reads: "2006-01-02 15:04:05 +01:00".
func TimeZoned(us uint64) string { return zoned(fromMicros(us), layoutSeconds) }

// TimeZonedMicros is [TimeZoned] with microseconds.
func TimeZonedMicros(us uint64) string { return zoned(fromMicros(us), layoutMicros) }

func zoned(t time.Time, layout string) string {
	return strings.Replace(t.Format(layout+" Z07:00"), "Z", "UTC", 1)
}

// A number is a plausible time if it lies in the years 2000 to 2199. That leaves one unit at most.
const plausibleFrom, plausibleTo = 946_684_800, 7_258_118_400 // seconds

// sinceEpoch converts a number to microseconds from the unit in which it is a plausible time.
func sinceEpoch(n uint64) (us uint64, unit string, ok bool) {
	perSecond := uint64(1)
	for _, unit := range []string{"seconds", "milliseconds", "microseconds", "nanoseconds"} {
		if seconds := n / perSecond; seconds >= plausibleFrom && seconds < plausibleTo {
			return seconds*1e6 + n%perSecond*1e6/perSecond, unit, true
		}
		perSecond *= 1000
	}
	return 0, "", false
}

// CheckMicros refuses a number of microseconds since 1970 that is evidently a time in another unit.
func CheckMicros(n uint64) error {
	if us, unit, ok := sinceEpoch(n); ok && us != n {
		return fmt.Errorf("%d looks like %s since 1970, but must be in microseconds: %d", n, unit, us)
	}
	return nil
}

func toMicros(t time.Time) uint64 { return uint64(max(t.UnixMicro(), 0)) }

// Layouts of printed times.
const (
	layoutSeconds = "2006-01-02 15:04:05"
	layoutMicros  = "2006-01-02 15:04:05.000000"
)

// TimeUTC writes microseconds since 1970 as "2006-01-02 15:04:05" in UTC.
func TimeUTC(us uint64) string { return fromMicros(us).UTC().Format(layoutSeconds) }

// TimeLocal writes microseconds since 1970 as "2006-01-02 15:04:05" in the local zone.
func TimeLocal(us uint64) string { return fromMicros(us).Local().Format(layoutSeconds) }

// TimeLocalMicros is [TimeLocal] with microseconds, as polled messages show it.
func TimeLocalMicros(us uint64) string { return fromMicros(us).Local().Format(layoutMicros) }

func fromMicros(us uint64) time.Time {
	if us > math.MaxInt64 {
		us = math.MaxInt64
	}
	return time.UnixMicro(int64(us))
}
