package kafka

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

const (
	whippet = "../../../bin/whippet"
	// patience bounds each wait. It allows for starting a JVM on a starved machine.
	patience = 6 * time.Minute
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// waitLimit is patience, but ends before the test binary's timeout. That one panics without cleanups, and would leave the nodes running.
func waitLimit(t *testing.T) time.Duration {
	if end, limited := t.Deadline(); limited {
		return min(patience, time.Until(end)-20*time.Second)
	}
	return patience
}

// deadline returns the context of one wait.
func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit(t))
	t.Cleanup(cancel)
	return ctx
}

// eventually calls try until it succeeds.
func eventually(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	poller := testwait.Poller{MinPause: 200 * time.Millisecond, MaxPause: 200 * time.Millisecond}
	if err := poller.Until(t.Context(), waitLimit(t), what, try); err != nil {
		t.Fatal(err)
	}
}

// installed returns the directory of a set of programs; see the script install.
func installed(t *testing.T, set string) string {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "./install", set).CombinedOutput(); err != nil {
		t.Fatalf("install %s: %v\n%s", set, err, out)
	}
	dir, err := filepath.Abs("../../../bin/interop-kafka/" + set)
	check(t, err)
	return dir
}

// java returns the command line of a class, with options that favor a quick start.
func java(t *testing.T, set, class string, args ...string) []string {
	t.Helper()
	dir := installed(t, set)
	return append([]string{
		"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-XX:-UsePerfData", "-Xms256m", "-Xmx1g",
		"-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", dir + "/*" + string(os.PathListSeparator) + dir + "/classes", class,
	}, args...)
}

// ownJava is java for a class in the directory programs, which it compiles if the source has changed.
func ownJava(t *testing.T, set, class string, args ...string) []string {
	t.Helper()
	dir, file := installed(t, set), "programs/"+class+".java"
	source, err := os.Stat(file)
	check(t, err)
	if compiled, err := os.Stat(dir + "/classes/" + class + ".class"); err != nil || compiled.ModTime().Before(source.ModTime()) {
		run(t, "", "javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-cp", dir+"/*", "-d", dir+"/classes", file)
	}
	return java(t, set, class, args...)
}

// try runs a command to its end and returns its standard output. The error has the end of its standard error.
func try(ctx context.Context, input string, command ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s%s", command, err, tail(string(out)), tail(stderr.String()))
	}
	return string(out), err
}

func run(t *testing.T, input string, command ...string) string {
	t.Helper()
	out, err := try(deadline(t), input, command...)
	check(t, err)
	return out
}

func tail(text string) string { return text[max(0, len(text)-4000):] }

// launch starts a service, and kills it at the end of the test.
func launch(t *testing.T, name string, command ...string) *localnode.Process {
	t.Helper()
	log := filepath.Join(t.ArtifactDir(), name+".log")
	process, err := localnode.Launch(localnode.Program{Executable: command[0], Args: command[1:], Log: log})
	check(t, err)
	t.Cleanup(func() {
		_ = process.Kill() // it may have ended
		if text, _ := os.ReadFile(log); t.Failed() {
			t.Logf("%s:\n%s", log, tail(string(text)))
		}
	})
	return process
}

// readLog returns the output of the service that was launched under a name.
func readLog(t *testing.T, name string) string {
	t.Helper()
	return readFile(t, filepath.Join(t.ArtifactDir(), name+".log"))
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

func failIfEnded(t *testing.T, process *localnode.Process) {
	t.Helper()
	select {
	case <-process.Done():
		t.Fatalf("the program ended: %v", process.WaitUnexpectedExit())
	default:
	}
}

// awaitExit returns nil for exit status 0.
func awaitExit(t *testing.T, process *localnode.Process) error {
	t.Helper()
	select {
	case <-process.Done():
	case <-deadline(t).Done():
		t.Fatal("the program did not end")
	}
	return process.Wait()
}

// writeFile creates a file among the test's artifacts and returns its path.
func writeFile(t *testing.T, name string, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.ArtifactDir(), name)
	check(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}

// numbered returns the lines from to to-1 of a format with one number.
func numbered(format string, from, to int) (lines []string) {
	for i := from; i < to; i++ {
		lines = append(lines, fmt.Sprintf(format, i))
	}
	return lines
}

func sorted[T cmp.Ordered](s []T) []T { return slices.Sorted(slices.Values(s)) }

// sameSet ignores order and repetitions, which at-least-once delivery allows.
func sameSet(got, want []string) error {
	got, want = slices.Compact(sorted(got)), sorted(want)
	if !slices.Equal(got, want) {
		return fmt.Errorf("got %d distinct values %.600s, want %d", len(got), fmt.Sprint(got), len(want))
	}
	return nil
}
