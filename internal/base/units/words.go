package units

import (
	"fmt"
	"strings"
)

// Keyword returns the spelling in which a choice among fixed words is compared: lower case, without white space around it.
func Keyword(text string) string { return strings.ToLower(singleSpaced(text)) }

// ParseBool reads true, yes, on and 1, or false, no, off and 0, in any case.
func ParseBool(text string) (bool, error) {
	switch Keyword(text) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is not true or false", text)
}

// SplitList splits a comma-separated list. It drops the white space around elements, and empty ones, as after a trailing comma.
func SplitList(text string) (elements []string) {
	for element := range strings.SplitSeq(text, ",") {
		if element = strings.TrimSpace(element); element != "" {
			elements = append(elements, element)
		}
	}
	return elements
}

// IsUnlimited reports whether text means "no limit" to us or to Kafka, which writes -1.
func IsUnlimited(text string) bool {
	switch Keyword(text) {
	case "-1", "unlimited", "infinite", "forever":
		return true
	}
	return false
}
