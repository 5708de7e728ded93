package cli

import "github.com/whippetmq/whippet/internal/base/units"

// timeFormats write microseconds since 1970. Their names say what scripts get.
type timeFormats struct {
	utc, local, localMicros func(us uint64) string
	utcLabel                string // for the heading of times in the format utc
}

// timesFor gives a terminal every time in the local zone, with a label. Scripts get the unlabeled formats of Iggy's CLI.
func timesFor(program string, terminal bool) timeFormats {
	if terminal && program != iggyName {
		return timeFormats{utc: units.TimeZoned, local: units.TimeZoned, localMicros: units.TimeZonedMicros}
	}
	return timeFormats{utc: units.TimeUTC, local: units.TimeLocal, localMicros: units.TimeLocalMicros, utcLabel: " (UTC)"}
}
