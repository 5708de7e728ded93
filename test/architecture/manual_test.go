package architecture

import (
	"regexp"
	"testing"
)

// manualBudget limits the words of prose and tables on the pages that are written for users.
const manualBudget = 33_000

func TestManualIsShort(t *testing.T) {
	word, total := regexp.MustCompile(`\S*[\p{L}\p{N}]\S*`), 0
	for _, page := range tracked(t, "docs/*.md", ":!docs/reference", ":!docs/internals") {
		words := len(word.FindAllString(withoutCodeBlocks(read(t, page)), -1))
		total += words
		t.Logf("%6d %s", words, page)
	}
	t.Logf("%6d in all", total)
	if total > manualBudget {
		t.Errorf("the manual exceeds %d words: remove repetition, or move a rare case into the error message that reports it", manualBudget)
	}
}
