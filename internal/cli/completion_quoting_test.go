package cli

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/whippettest"
)

// Everybody who may read a topic can name a group. A completed name is one word with that name, and the shell runs nothing of it.
func TestCompletionQuotesNames(t *testing.T) {
	t.Parallel()
	node, dir := whippettest.Start(t), t.TempDir()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := client.Connect(t.Context(), node.ConnectionString())
	must(c, err)
	defer c.Close()
	must(c.EnsureTopic(t.Context(), "shop", "my orders", client.TopicConfig{}))
	offered := []string{"billing$(echo ran)", "a b; echo ran", "`echo ran`", "it's", `back\slash`, "*", "~root", "eu:west", "日本"}
	for _, name := range append([]string{"mail\x1b[2J", "two\nlines", "a\tb", "--quiet"}, offered...) {
		must(c.CreateConsumerGroup(t.Context(), "shop", "my orders", name))
	}
	env := map[string]string{"WHIPPET_HOME": dir, "WHIPPET_CONNECT": node.ConnectionString(), "WHIPPET_KEYRING": "off"}
	var candidates bytes.Buffer
	Run(t.Context(), Process{
		Args: []string{core.CompleteCommand, "consumer-group", "get", "shop", "my orders", ""}, Stdin: strings.NewReader(""),
		Stdout: &candidates, Stderr: &candidates, Getenv: func(k string) string { return env[k] },
	})
	if want := strings.Join(offered, "\t\n") + "\t\n"; candidates.String() != want {
		t.Errorf("offered %q, want %q", &candidates, want)
	}

	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is not installed")
	}
	must(nil, os.WriteFile(filepath.Join(dir, "offered"), candidates.Bytes(), 0o600))
	cmd := exec.CommandContext(t.Context(), bash, "-c", new(Process).CompletionScript("bash")+`
		whippet() { [[ $5 == 'my orders' ]] && cat offered; }
		COMP_WORDS=(whippet consumer-group get shop 'my\ orders' '') COMP_CWORD=5
		_whippet
		for inserted in "${COMPREPLY[@]}"; do eval "printf '%s\n' $inserted"; done`)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if got := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"); err != nil || !slices.Equal(got, offered) {
		t.Errorf("the command gets %q, want %q: %v", got, offered, err)
	}
}
