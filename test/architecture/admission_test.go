package architecture

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// Other packages cannot fill these types, but the compiler lets any file of the broker do so.
func TestOnlyTheAdmissionGrantsAccess(t *testing.T) {
	const owner = "internal/node/broker/admission.go"
	grants := regexp.MustCompile(`\b(admitted|Access|caller)\{|new\((admitted|Access|caller)\)|\.mayMissRevocation\b`)
	for _, file := range files(t, ".go") {
		if path.Dir(file) != path.Dir(owner) || file == owner || strings.HasSuffix(file, "_test.go") {
			continue
		}
		if found := grants.Find(read(t, file)); found != nil {
			t.Errorf("%s has %q: use Conn.admit", file, found)
		}
	}
	if calls := strings.Count(string(read(t, owner)), ".mayMissRevocation("); calls != 1 {
		t.Errorf("mayMissRevocation has %d callers in %s, want 1", calls, owner)
	}
}
