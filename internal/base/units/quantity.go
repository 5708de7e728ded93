package units

import (
	"math/big"
	"regexp"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// The parsers here accept a superset of the protocol's grammar and take their units from it. That grammar cannot grow: replicas
// parse topic options when they apply a log entry, and every release must reach the same result.

var (
	term  = regexp.MustCompile(`^(\d+\.?\d*|\.\d+) ?([a-zA-Z]*)(?:,? ?)`)
	month = regexp.MustCompile(`\d\s*M($|[^a-zA-Z])`)
	// isoDuration matches ISO 8601 in upper case, as Kafka's tools and Java take it: P1DT12H. Its groups have the units of isoUnits.
	isoDuration = regexp.MustCompile(strings.ReplaceAll(
		`^P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$`, "#", `(\d+(?:[.,]\d+)?)`))
	isoUnits = []string{"years", "months", "weeks", "days", "h", "min", "s"}
	micro    = strings.NewReplacer("µ", "u", "μ", "u")
)

// cutTerm splits a number and its unit off text.
func cutTerm(text string) (number, unit, rest string, ok bool) {
	m := term.FindStringSubmatch(text)
	if m == nil {
		return "", "", "", false
	}
	return m[1], m[2], text[len(m[0]):], true
}

// singleSpaced also replaces the non-breaking spaces of text that was copied from a document.
func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }

// scale multiplies a decimal number by a unit, rounding down.
func scale(number string, unit uint64) (uint64, bool) {
	whole, fraction, _ := strings.Cut(number, ".")
	digits := strings.TrimLeft(whole, "0") + fraction
	if len(digits) > 64 {
		return 0, false
	}
	n, _ := new(big.Int).SetString("0"+digits, 10)
	n.Mul(n, new(big.Int).SetUint64(unit))
	n.Quo(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(len(fraction))), nil))
	return n.Uint64(), n.IsUint64()
}

func parseBytes(text string) (uint64, bool) {
	number, name, rest, ok := cutTerm(singleSpaced(text))
	unit, err := wire.ParseSize("1" + name)
	if !ok || rest != "" || err != nil {
		return 0, false
	}
	return scale(number, unit)
}

// fromISO rewrites an ISO 8601 duration with our units. It returns any other text unchanged.
func fromISO(text string) string {
	upper := strings.ToUpper(text)
	m := isoDuration.FindStringSubmatch(upper)
	if m == nil || strings.HasSuffix(upper, "T") {
		return text
	}
	var terms []string
	for i, number := range m[1:] {
		if number != "" {
			terms = append(terms, strings.Replace(number, ",", ".", 1)+isoUnits[i])
		}
	}
	return strings.Join(terms, " ")
}

func parseNanos(text string) (total uint64, ok bool) {
	text = micro.Replace(fromISO(singleSpaced(text)))
	if text == "0" {
		return 0, true
	}
	for {
		number, name, rest, ok := cutTerm(text)
		us, err := wire.ParseDuration("1" + name)
		if !ok || err != nil {
			return 0, false
		}
		part, ok := scale(number, max(us*1000, 1)) // a nanosecond is 0 us
		if total += part; !ok || total < part {
			return 0, false
		}
		if text = rest; text == "" {
			return total, true
		}
	}
}

// AmbiguousM reports whether a duration has the unit M, which is a month here and in the protocol, but a minute in the configuration.
func AmbiguousM(duration string) bool {
	return month.MatchString(fromISO(strings.TrimPrefix(singleSpaced(duration), "-")))
}

// MonthWarning says how the parsers of this package read such a duration.
const MonthWarning = "M is read as months; write min for minutes, or months"
