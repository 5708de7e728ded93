package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

func TestInputForms(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	node, dir := whippettest.Start(t), t.TempDir()
	env := map[string]string{"WHIPPET_CONNECT": node.ConnectionString() + "\r\n", "WHIPPET_HOME": dir, "WHIPPET_KEYRING": "off"}
	saved := func(name, text string) *os.File {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	saved("contexts.toml", "\uFEFF[mine]\ntimeout = '0.5m'\n")
	saved(".active_context", "\uFEFFmine\r\n")
	program, stdin := "whippet", io.Reader(strings.NewReader(""))
	// run checks the exit code and standard error, which must be empty unless something is wanted. It returns standard output.
	run := func(code int, want, line string, more ...string) string {
		t.Helper()
		var out, errs strings.Builder
		got := Run(t.Context(), Process{
			Name: program, Args: append(strings.Split(line, " "), more...), Stdin: stdin, Stdout: &out, Stderr: &errs,
			Getenv: func(name string) string { return env[name] },
		})
		if got != code || !strings.Contains(errs.String(), want) || want == "" && errs.Len() > 0 {
			t.Errorf("%q: exit code %d, stderr %q; want %d, %q", line, got, errs.String(), code, want)
		}
		return out.String()
	}
	run(0, "", "stream create s")
	run(0, "", "topic create s t 1 none 1.5h --max-topic-size 100MB")
	run(0, "", "topic create s set 1 --set message_expiry=1.5h")
	run(0, "rounded down to 9999872 bytes", "topic create s rounded 1 -m 10MB --set segment_size=10MB")
	run(0, "1M: M is read as months", "topic create s month 1 none 1M")
	run(0, "1M: M is read as months", "topic create s month2 1 --set message_expiry=1M")
	run(0, "1M: M is read as months", "message poll s t 0 --timestamp 1M")
	run(0, "", "cluster wait --limit 1d")
	run(0, "password begins or ends with white space", "user create bob secret\n")
	run(0, "", "me --connect "+node.ConnectionString()+"?tls=Off")
	run(2, "tls must be true or false", "me --connect "+node.ConnectionString()+"?tls=required")
	run(0, "", "me --json=On --quiet=off")
	run(2, "not true or false", "me --json=maybe")
	env["WHIPPET_KEYRING"] = "of"
	run(2, "WHIPPET_KEYRING", "me")
	env["WHIPPET_KEYRING"] = "False"
	run(0, "", "topic create times")
	stdin = strings.NewReader(`{"value":"a","timestamp":1700000000}`)
	run(0, "line 1: the timestamp 1700000000 looks like seconds", "topic produce times -f json")
	stdin = strings.NewReader(`{"value":"b","timestamp":1700000000000}` + "\n" + `{"value":"c"}`)
	run(0, "", "topic produce times -f json")
	if got := run(0, "", "topic consume times -n 1 -f %d"); got != "1700000000" {
		t.Errorf("stored timestamp %q", got)
	}
	run(2, "takes the partition as an argument", "message poll s t -p 0")

	run(0, "", "message send s t --lines", saved("utf16", "\xFF\xFEa\x00\r\x00\n\x00\xE9\x00").Name())
	stdin = saved("bom", "\uFEFFb\r\n")
	run(0, "", "message send s t")
	run(0, "--lines -", "message send s t -")
	var payloads []string
	for line := range strings.Lines(run(0, "", "message poll s t 0 --first --follow -m 4")) {
		if fields := strings.Split(strings.TrimSpace(line), "|"); len(fields) == 5 {
			payloads = append(payloads, fields[4])
		}
	}
	if got := strings.Join(payloads, " "); got != "a é b -" {
		t.Errorf("payloads %q", got)
	}
	run(0, "", "--json message send s t -")

	token := run(0, "", "--quiet pat create ci") // with its newline
	delete(env, "WHIPPET_CONNECT")
	run(0, "", "me --tcp-server-address "+node.Addr()+"\r --token "+token)
	program = core.IggyName
	run(0, "", "--tcp-server-address "+node.Addr()+" --token "+token+" topic create s month3 1 none 1M")
}
