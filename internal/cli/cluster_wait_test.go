package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

func TestClusterWait(t *testing.T) {
	t.Parallel()
	env := map[string]string{"IGGY_HOME": t.TempDir(), "WHIPPET_KEYRING": "off", "WHIPPET_CONNECT": whippettest.Start(t).ConnectionString()}
	var out bytes.Buffer
	code := Run(t.Context(), Process{
		Name: "whippet", Args: []string{"cluster", "wait"}, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out,
		Getenv: func(k string) string { return env[k] },
	})
	if code != exitOK || !strings.Contains(out.String(), "All nodes are ready.") {
		t.Errorf("exit code %d:\n%s", code, &out)
	}
}
