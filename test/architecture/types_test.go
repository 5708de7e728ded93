package architecture

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// TestCentralTypesStaySmall bounds the methods of the two types that attract them. A new responsibility belongs in a type with its own
// state. Types that adapt replica.Group to an interface share its fields, so they are bounded too.
func TestCentralTypesStaySmall(t *testing.T) {
	replica, broker := packageSource(t, "internal/replica"), packageSource(t, "internal/broker")
	adapted := 0
	for _, adapter := range regexp.MustCompile(`(?m)^type (\w+) Group$`).FindAllStringSubmatch(replica, -1) {
		adapted += countMethods(replica, adapter[1])
	}
	for _, tt := range []struct {
		name           string
		methods, limit int
	}{
		{"replica.Group", countMethods(replica, "Group"), 130},
		{"the adapters of replica.Group", adapted, 15},
		{"broker.Conn", countMethods(broker, "Conn"), 85},
	} {
		if tt.methods == 0 || tt.methods > tt.limit {
			t.Errorf("%s: %d methods, want 1 to %d", tt.name, tt.methods, tt.limit)
		}
	}
}

func packageSource(t *testing.T, dir string) string {
	var source strings.Builder
	for _, file := range files(t, ".go") {
		if path.Dir(file) == dir && !strings.HasSuffix(file, "_test.go") {
			source.Write(read(t, file))
		}
	}
	return source.String()
}

func countMethods(source, receiver string) int {
	return len(regexp.MustCompile(`(?m)^func \((\w+ )?\*?`+receiver+`\)`).FindAllString(source, -1))
}
