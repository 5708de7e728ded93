package diagnosis

import (
	"fmt"
	"time"
)

func plural[N ~int | ~int64 | ~uint32 | ~uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// roughly rounds a duration down to one unit.
func roughly(d time.Duration) string {
	switch {
	case d >= 2*time.Hour:
		return plural(d/time.Hour, "hour")
	case d >= 2*time.Minute:
		return plural(d/time.Minute, "minute")
	}
	return plural(d/time.Second, "second")
}

// alsoIn is a sentence on the other partitions, if more than one is affected.
func alsoIn(partitions int) string {
	if partitions <= 1 {
		return ""
	}
	return fmt.Sprintf(" The same holds for %s.", plural(partitions-1, "more partition"))
}
