package diagnosis

import (
	"fmt"
	"strings"
	"time"
	"unicode"
)

// argument returns a name as a word of a command. Clients choose names, and operators paste commands into any shell, so a name that
// would need quoting is replaced by a placeholder.
func argument(name string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	}
	if strings.HasPrefix(name, "-") || strings.ContainsFunc(name, special) {
		return "NAME"
	}
	return name
}

// command formats a command of the CLI with names as its arguments.
func command(format string, names ...string) string {
	words := make([]any, len(names))
	for i, name := range names {
		words[i] = argument(name)
	}
	return "`whippet " + fmt.Sprintf(format, words...) + "`"
}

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
