package cli

import (
	"bytes"
	_ "embed"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

// iggyScript has every command, alias and flag of Iggy's CLI, in an order in which each finds what it needs: the
// command line, and what it prints at least. A line that begins with "!" fails with exit code 1, with "?" it is a usage error.
// `make interop-cli` has the released tool do the same.
//
//go:embed testdata/reference.txt
var iggyScript string

// Every command of Iggy's CLI does what it says, over every transport.
func TestCommandsOfTheReference(t *testing.T) {
	testrace.SkipSequential(t)
	t.Setenv("TZ", "UTC")
	node := whippettest.Start(t)
	tcp := "--tcp-server-address " + node.Addr()
	dir := t.TempDir()
	env := map[string]string{
		"IGGY_HOME": filepath.Join(dir, "home"), "IGGY_USERNAME": "iggy", "IGGY_PASSWORD": "iggy", "WHIPPET_KEYRING": "off",
	}
	run := func(name, line string) (string, int) {
		paths := strings.NewReplacer("FILE", filepath.Join(dir, "messages"), "TRACE", filepath.Join(dir, "trace"), "DIR", dir)
		args := strings.Fields(paths.Replace(line))
		var out bytes.Buffer
		code := Run(t.Context(), Process{
			Name: name, Args: args, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out, Version: "test",
			Getenv: func(k string) string { return env[k] },
		})
		return out.String(), code
	}
	for line := range strings.Lines(iggyScript) {
		line, want, ok := strings.Cut(strings.TrimSpace(line), "|")
		if !ok {
			continue
		}
		code, line := exitOK, strings.TrimSpace(line)
		switch line[0] {
		case '!':
			code, line = exitError, line[1:]
		case '?':
			code, line = exitUsage, line[1:]
		}
		out, got := run("iggy", tcp+" "+line)
		plain := strings.Join(strings.Fields(strings.ReplaceAll(out, "|", " ")), " ")
		for part := range strings.SplitSeq(want, ";") {
			if part = strings.TrimSpace(part); got != code || !strings.Contains(plain, part) && !strings.Contains(out, part) {
				t.Errorf("%s: exit code %d, no %q in\n%s", line, got, part, out)
				break
			}
		}
		if strings.TrimSpace(want) == "" && code == exitOK && strings.Contains(out, " ") {
			t.Errorf("%s prints %s", line, out)
		}
	}
	if trace, err := os.ReadFile(filepath.Join(dir, "trace")); err != nil || len(trace) == 0 {
		t.Errorf("the trace: %q, %v", trace, err)
	}

	for transport, address := range map[string]string{
		"tcp": tcp, "http": "--http-api-url " + node.URL(),
		"quic": "--quic-server-address " + node.Bound().QUIC, "ws": "--websocket-server-address " + node.Bound().WebSocket,
	} {
		over := "--transport " + transport + " " + address + " "
		for _, c := range []struct{ line, want string }{
			{"stream create " + transport, "created"},
			{"topic create " + transport + " t 1 none", "created"},
			{"message send " + transport + " t hello", "offset 0"},
			{"message poll " + transport + " t 0 -f", "hello"}, {"login", "Successfully logged into"}, {"stream get " + transport, transport},
			{"session status", "Yes"}, {"logout", "Successfully logged out"}, {"session status", "No"}, {"ping", "Ping sequence id: 1"},
		} {
			if out, code := run("whippet", over+c.line); code != exitOK || !strings.Contains(out, c.want) {
				t.Errorf("%s%s: exit code %d\n%s", over, c.line, code, out)
			}
		}
		if out, code := run("whippet", over+"stream get none"); code != exitError || !strings.Contains(out, "was not found") {
			t.Errorf("what is missing over %s: exit code %d\n%s", transport, code, out)
		}
	}

	// Completion knows what is there.
	for _, c := range []struct{ words, want string }{
		{"topic get ", "http quic tcp ws"}, {"topic get w", "ws"}, {"t g ws ", "t"}, {"message poll ws t ", ""}, {"user delete ", "iggy"},
		{"context use ", "default"}, {"consumer-group get none t ", ""}, {"context create ", ""},
	} {
		var b bytes.Buffer
		Run(t.Context(), Process{
			Args:  append([]string{core.CompleteCommand, "--tcp-server-address", node.Addr()}, strings.Split(c.words, " ")...),
			Stdin: strings.NewReader(""), Stdout: &b, Stderr: &b,
			Getenv: func(k string) string { return env[k] },
		})
		var got []string
		for line := range strings.Lines(b.String()) {
			name, _, _ := strings.Cut(line, "\t")
			got = append(got, name)
		}
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("after %q: %q, want %q", c.words, got, c.want)
		}
	}
}
