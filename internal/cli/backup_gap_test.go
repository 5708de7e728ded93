package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

// A restore that leaves messages out fails, and says which, why, and what can be done about that cause.
func TestRestoreReportsLoss(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	run := func(node *whippettest.Server, succeeds bool, args ...string) string {
		t.Helper()
		env := map[string]string{"WHIPPET_CONNECT": node.ConnectionString(), "WHIPPET_KEYRING": "off", "HOME": t.TempDir()}
		var out bytes.Buffer
		code := Run(t.Context(), Process{
			Args: append([]string{"-q"}, args...), Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out,
			Getenv: func(name string) string { return env[name] },
		})
		if (code == 0) != succeeds {
			t.Fatalf("%v: exit code %d\n%s", args, code, &out)
		}
		return out.String()
	}
	corrupt := func(pattern string) {
		t.Helper()
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			if b, err := os.ReadFile(file); err == nil && bytes.Contains(b, []byte("second")) {
				if err := os.WriteFile(file, bytes.ReplaceAll(b, []byte("second"), []byte("SECOND")), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	node, withGap, withCorruptFile := whippettest.Start(t), t.TempDir(), t.TempDir()
	run(node, true, "stream", "create", "s")
	run(node, true, "topic", "create", "s", "t", "1")
	for _, payload := range []string{"first", "second", "third", "fourth"} {
		run(node, true, "message", "send", "s", "t", payload, "-p", "0")
	}
	run(node, true, "backup", "create", withCorruptFile)
	corrupt(filepath.Join(withCorruptFile, "data/*/*/*"))
	node.Stop()
	corrupt(filepath.Join(node.Dir(), "streams/*/topics/*/partitions/*/*/*.log"))
	node.Restart()
	run(node, false, "backup", "create", withGap)

	const reason, copies, earlier, flag = "offsets must be contiguous", "intact copies", "before the corruption occurred", "--behind-damage"
	for _, tt := range []struct{ args, want, unwanted []string }{
		{[]string{withGap}, []string{"3 messages", "from offset 1 to 3: offsets 1 to 1 were corrupt", reason, earlier, flag}, []string{copies}},
		{[]string{withGap, flag}, []string{"2 messages", "from offset 0 to 1: offsets 1 to 1", reason, earlier}, []string{copies, flag}},
		{[]string{withCorruptFile}, []string{"3 messages", "from offset 1 to 3: data/", reason, copies, flag}, []string{earlier}},
	} {
		out := run(whippettest.Start(t), false, append([]string{"backup", "restore"}, tt.args...)...)
		for _, text := range tt.want {
			if !strings.Contains(out, text) {
				t.Errorf("%v: %q is missing in\n%s", tt.args, text, out)
			}
		}
		for _, text := range tt.unwanted {
			if strings.Contains(out, text) {
				t.Errorf("%v: %q does not apply in\n%s", tt.args, text, out)
			}
		}
	}
}
