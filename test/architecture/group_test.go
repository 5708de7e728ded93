package architecture

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// TestGroupStaysSmall bounds the methods of replica.Group, and of the types that adapt it to an interface and so share its fields. A new
// responsibility belongs in a type with its own state.
func TestGroupStaysSmall(t *testing.T) {
	const maxMethods, maxAdapterMethods = 130, 15
	var source strings.Builder
	for _, file := range files(t, ".go") {
		if path.Dir(file) == "internal/replica" && !strings.HasSuffix(file, "_test.go") {
			source.Write(read(t, file))
		}
	}
	count := func(receiver string) int {
		return len(regexp.MustCompile(`(?m)^func \((\w+ )?\*?`+receiver+`\)`).FindAllString(source.String(), -1))
	}
	if n := count("Group"); n == 0 || n > maxMethods {
		t.Errorf("replica.Group has %d methods, want 1 to %d", n, maxMethods)
	}
	adapted := 0
	for _, adapter := range regexp.MustCompile(`(?m)^type (\w+) Group$`).FindAllStringSubmatch(source.String(), -1) {
		adapted += count(adapter[1])
	}
	if adapted > maxAdapterMethods {
		t.Errorf("the adapters of replica.Group have %d methods, want at most %d", adapted, maxAdapterMethods)
	}
}
