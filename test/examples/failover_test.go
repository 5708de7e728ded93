package examples

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/testbin"
)

// failoverTutorial returns docs/go-client.md from its section on failover on.
func failoverTutorial(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/go-client.md")
	if err != nil {
		t.Fatal(err)
	}
	_, tutorial, ok := strings.Cut(string(page), "\n## Try a failover\n")
	if !ok {
		t.Fatal("the page lacks the tutorial")
	}
	return tutorial
}

// TestFailoverTutorial pastes the tutorial into a shell, with other ports and with prebuilt binaries.
func TestFailoverTutorial(t *testing.T) {
	t.Parallel()
	whippet, err := testbin.Whippet()
	if err != nil {
		t.Fatal(err)
	}
	worker, err := testbin.Build("examples/workers")
	if err != nil {
		t.Fatal(err)
	}
	// -m: jobs have numbers, as in a terminal. The nodes would outlive a shell that ends early.
	script := "set -eum\ntrap 'kill -INT $(jobs -p) 2>/dev/null || true; wait' EXIT\n"
	for _, block := range regexp.MustCompile("(?ms)^```sh$(.*?)^```$").FindAllStringSubmatch(failoverTutorial(t), -1) {
		script += block[1]
	}
	for _, c := range [][2]string{
		{"make build\n", "mkdir bin && ln -s '" + whippet + "' bin/whippet\n"},
		{"go build -o worker ./examples/workers\n", "ln -s '" + worker + "' worker\n"},
		{"--base-port 8190 ", "--base-port 0 "},
		{"127.0.0.1:8190,127.0.0.1:8191,127.0.0.1:8192", `$(sed -n 's/^ *"tcp": "\(.*\)",$/\1/p' ready.json | paste -sd ,)`},
		{"rm -r first-steps", "test -s one.log\ntest -s two.log\ncat one.log two.log\nrm -r first-steps"},
	} {
		if strings.Count(script, c[0]) != 1 {
			t.Fatalf("the tutorial has %q %d times", c[0], strings.Count(script, c[0]))
		}
		script = strings.Replace(script, c[0], c[1], 1)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "steps.sh")
	if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", file)
	shell.Dir, shell.WaitDelay = dir, time.Second
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	_, delivered, _ := strings.Cut(string(out), "Stopped.")
	for _, parcel := range []string{
		"a book", "a lamp", "parcel 0", "parcel 1", "parcel 2", "parcel 3", "parcel 4", "parcel 5", "a kettle", "a mirror", "a carpet",
	} {
		if !strings.Contains(delivered, "delivered "+parcel+"\n") {
			t.Errorf("%s was not delivered", parcel)
		}
	}
	if t.Failed() {
		t.Logf("%s", out)
	}
}

// TestFailoverTutorialEnds: the page waits for a cluster, but not for one that did not start.
func TestFailoverTutorialEnds(t *testing.T) {
	wait := regexp.MustCompile("(?m)^until .* ready.json .*$").FindString(failoverTutorial(t))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", "false & cluster=$!\n"+wait+"\necho over")
	shell.Dir = t.TempDir()
	if out, err := shell.CombinedOutput(); err != nil || len(wait) == 0 || !strings.Contains(string(out), "over") {
		t.Errorf("%v\n%s", err, out)
	}
}
