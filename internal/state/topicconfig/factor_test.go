package topicconfig

import (
	"strings"
	"testing"
)

func TestFactorWarningNamesFewTopics(t *testing.T) {
	for want, topics := range map[string][]string{
		"1 topic has replication factor 2 (a). ":              {"a"},
		"2 topics have replication factor 2. ":                {"", ""},
		"2 topics have replication factor 2 (a, ...). ":       {"", "a"},
		"4 topics have replication factor 2 (a, b, c, ...). ": {"d", "c", "b", "a"},
	} {
		if got := FactorWarning(topics...); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s", topics, got)
		}
	}
}
