package operations

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

// operatePage is a page of docs/operations, or a part of one.
type operatePage string

func readPage(t *testing.T, name string) operatePage {
	t.Helper()
	text, err := os.ReadFile("../../../docs/operations/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return operatePage(text)
}

// section returns the text from a second-level heading to the next.
func (p operatePage) section(t *testing.T, heading string) operatePage {
	t.Helper()
	_, text, found := strings.Cut(string(p), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("the page has no section %q", heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return operatePage(text)
}

// blocks returns the code blocks whose language matches a pattern.
func (p operatePage) blocks(language string) (blocks []string) {
	for _, m := range regexp.MustCompile("(?ms)^ *```(?:"+language+")\n(.*?)^ *```$").FindAllStringSubmatch(string(p), -1) {
		blocks = append(blocks, m[1])
	}
	return blocks
}

// code returns those blocks as one text.
func (p operatePage) code(language string) string { return strings.Join(p.blocks(language), "") }

var whippetLine = regexp.MustCompile(`(?m)^ *(?:\$ |kubectl exec \S+ -- /)?((?:.*\| )?whippet .*?)(?: +# .*)?$`)

// commands returns the lines of those blocks that run whippet, also in a pod.
func (p operatePage) commands(language string) (lines []string) {
	for _, m := range whippetLine.FindAllStringSubmatch(strings.ReplaceAll(p.code(language), "\\\n", ""), -1) {
		lines = append(lines, m[1])
	}
	return lines
}

// terminal is an operator's shell, in an empty directory and with whippet on its path.
type terminal struct {
	program, dir string
	env          []string
}

func openTerminal(t *testing.T, env ...string) *terminal {
	t.Helper()
	program, err := testbin.Whippet()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	env = append(env, "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"), "WHIPPET_HOME="+dir, "WHIPPET_KEYRING=off")
	return &terminal{program, dir, env}
}

func (sh *terminal) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(sh.dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// run executes scripts, which must succeed, and returns their output.
func (sh *terminal) run(t *testing.T, scripts ...string) (output string) {
	t.Helper()
	for _, script := range scripts {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		cmd := exec.CommandContext(ctx, "sh", "-ec", script)
		cmd.Dir, cmd.Env, cmd.WaitDelay = sh.dir, append(os.Environ(), sh.env...), time.Second
		out, err := cmd.CombinedOutput()
		cancel()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		output += string(out)
	}
	return output
}

// awaitHealth waits until "whippet cluster health" succeeds, which it does not while new replicas are catching up.
func (sh *terminal) awaitHealth(t *testing.T) {
	t.Helper()
	if !testwait.Slow.Holds(testwait.Timeout, func() bool { return sh.run(t, "whippet cluster health > /dev/null || echo failed") == "" }) {
		sh.run(t, "whippet cluster health")
	}
}
