package audit

import (
	"encoding/json"
	"fmt"
)

// itemsPerLine is how many ACLs or quotas of one change share a line at most.
const itemsPerLine = 50

// SplitLines divides the items of a change into lists that [Event.Details] can hold, so that long names cannot hide another item.
func SplitLines[T fmt.Stringer](items []T) (lines [][]string) {
	for len(items) > 0 {
		var texts []string
		for size := 0; len(items) > 0 && len(texts) < itemsPerLine && size < MaxDetails/2; items = items[1:] { // one item is smaller
			text := items[0].String()
			encoded, _ := json.Marshal(text) // a string cannot fail
			texts, size = append(texts, text), size+len(encoded)
		}
		lines = append(lines, texts)
	}
	return lines
}
