package core

import "github.com/whippetmq/whippet/internal/base/units"

// TimeFormats write microseconds since 1970. Their names say what scripts get.
type TimeFormats struct {
	UTC, Local, LocalMicros func(us uint64) string
	UTCLabel                string // for the heading of times in the format utc
}

// TimesFor gives a terminal every time in the local zone, with a label. Scripts get the unlabeled formats of Iggy's CLI.
func TimesFor(program string, terminal bool) TimeFormats {
	if terminal && program != IggyName {
		return TimeFormats{UTC: units.TimeZoned, Local: units.TimeZoned, LocalMicros: units.TimeZonedMicros}
	}
	return TimeFormats{UTC: units.TimeUTC, Local: units.TimeLocal, LocalMicros: units.TimeLocalMicros, UTCLabel: " (UTC)"}
}
