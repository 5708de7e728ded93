package fleet

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/server"
)

// AuditFile is an audit log in a real file, which a test reads after the node has stopped.
type AuditFile string

func NewAuditFile(t *testing.T) AuditFile {
	return AuditFile(filepath.Join(t.TempDir(), "audit.jsonl"))
}

func (a AuditFile) Configure(c *server.Config) {
	c.Audit.File, c.Audit.Events = string(a), []string{"login", "denied", "admin", "access"}
}

// Want checks that each pattern, such as `event=login user=ann`, matches a line, and that no line has a secret. A value is a substring.
func (a AuditFile) Want(t *testing.T, secrets []string, patterns ...string) {
	t.Helper()
	text, err := os.ReadFile(string(a))
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range secrets {
		if bytes.Contains(text, []byte(secret)) {
			t.Errorf("the audit log contains %q", secret)
		}
	}
	var lines []map[string]json.RawMessage
	for line := range bytes.Lines(text) {
		lines = append(lines, nil)
		if err := json.Unmarshal(line, &lines[len(lines)-1]); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
	}
	for _, pattern := range patterns {
		found := false
		for _, line := range lines {
			matches := true
			for _, condition := range strings.Fields(pattern) {
				field, value, _ := strings.Cut(condition, "=")
				matches = matches && strings.Contains(string(line[field]), value)
			}
			found = found || matches
		}
		if !found {
			t.Errorf("no line matches %s", pattern)
		}
	}
	if t.Failed() {
		t.Logf("%s", text)
	}
}
