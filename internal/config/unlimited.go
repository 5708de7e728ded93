package config

import (
	"fmt"
	"math"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
)

// Durations and sizes read "unlimited" as 0, which most keys either refuse or take for "no limit". The other keys are declared here.

// forever is an unlimited duration where 0 means no time at all.
const forever time.Duration = math.MaxInt64

func isUnlimited(v any) bool { return units.IsUnlimited(fmt.Sprint(v)) }

// durOrForever declares a duration for which 0 and "unlimited" are opposites.
func durOrForever(path string, f func(*Config) *time.Duration) key {
	parse := func(v any) (time.Duration, error) {
		if isUnlimited(v) {
			return forever, nil
		}
		return toDuration(v)
	}
	format := func(d time.Duration) any {
		if d == forever {
			return "unlimited"
		}
		return FormatDuration(d)
	}
	k := row(path, "a duration such as 7 days, or unlimited", parse, format, f)
	k.duration = true
	return k
}

// finite makes a duration that may be 0 refuse "unlimited".
func (k key) finite() key {
	set := k.set
	k.set = func(c *Config, v any) error {
		if isUnlimited(v) {
			return errNotDuration
		}
		return set(c, v)
	}
	return k
}

// zeroIsUnlimited makes a count accept "unlimited" for 0. If -1 is in its range, that keeps its own meaning.
func (k key) zeroIsUnlimited() key {
	set := k.set
	k.set = func(c *Config, v any) error {
		err := set(c, v)
		if err != nil && isUnlimited(v) {
			return set(c, int64(0))
		}
		return err
	}
	return k
}
