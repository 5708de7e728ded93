package client_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/whippettest"
)

// pageProgram writes the nth Go block of docs/go-client.md to a file. Its main must be the named example of the package.
func pageProgram(t *testing.T, n int, example string) (file string) {
	t.Helper()
	const page = "../docs/go-client.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	examples, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	program, _, _ := strings.Cut(strings.Split(string(text), "```go\n")[n], "```\n")
	_, body, _ := strings.Cut(program, "func main() {\n")
	_, want, _ := strings.Cut(string(examples), "func "+example+"() {\n")
	want, _, _ = strings.Cut(want, "\n}\n")
	want, _, _ = strings.Cut(want+"\n", "\t// Output:")
	if !strings.HasPrefix(body, want+"}\n") {
		t.Errorf("%s has\n%s\nthe example is\n%s", page, body, want)
	}
	file = filepath.Join(t.TempDir(), "program.go")
	if err := os.WriteFile(file, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestFirstProgramOfThePage: the first program in docs/go-client.md runs as it stands there, and is the package's example.
func TestFirstProgramOfThePage(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	run := exec.CommandContext(t.Context(), "go", "run", pageProgram(t, 1, "Example"))
	run.Env = append(os.Environ(), "WHIPPET_CONNECT="+whippettest.Start(t).ConnectionString())
	if out, err := run.CombinedOutput(); err != nil || string(out) != "hello\n" {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestWorkersOfThePage: of the worker in docs/go-client.md one, three and one again run while messages flow. Each is delivered, once.
func TestWorkersOfThePage(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	file := pageProgram(t, 2, "ExampleInGroup")
	program := strings.TrimSuffix(file, ".go")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	srv := whippettest.Start(t)
	c := connect(t, srv.Addr(), 1)
	ctx := timeout(t, 60*time.Second)
	if _, err := c.EnsureTopic(ctx, "shop", "parcels", client.TopicConfig{Partitions: 6}); err != nil {
		t.Fatal(err)
	}
	log, err := os.OpenFile(filepath.Join(t.TempDir(), "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	hire := func() (fire func()) {
		worker := exec.CommandContext(ctx, program)
		worker.Env = append(os.Environ(), "WHIPPET_CONNECT="+srv.ConnectionString())
		worker.Stdout, worker.Stderr = log, log
		if err := worker.Start(); err != nil {
			t.Fatal(err)
		}
		return func() {
			_ = worker.Process.Signal(os.Interrupt)
			if err := worker.Wait(); err != nil {
				t.Errorf("worker: %v", err)
			}
		}
	}
	members := func(n int) {
		until(t, fmt.Sprint(n, " workers"), func() bool {
			g, err := c.ConsumerGroup(ctx, "shop", "parcels", "delivery")
			return err == nil && len(g.Members) == n
		})
	}
	sent := 0
	producer := c.Producer("shop", "parcels")
	deliver := func() {
		for range 300 {
			if _, err := producer.Send(ctx, client.Message{Payload: fmt.Appendf(nil, "parcel-%d.", sent)}); err != nil {
				t.Fatal(err)
			}
			sent++
		}
	}
	first := hire()
	members(1)
	deliver()
	second, third := hire(), hire()
	deliver()
	members(3)
	deliver()
	second()
	third()
	deliver()
	text := func() string {
		b, err := os.ReadFile(log.Name())
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	until(t, "all parcels", func() bool { return strings.Count(text(), "\n") >= sent })
	first()
	delivered := text()
	for i := range sent {
		if n := strings.Count(delivered, fmt.Sprintf("delivered parcel-%d.\n", i)); n != 1 {
			t.Errorf("parcel %d was delivered %d times", i, n)
		}
	}
}
