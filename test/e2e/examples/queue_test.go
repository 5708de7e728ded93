package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testbin"
)

func TestQueueRedeliversTheJobOfAKilledWorker(t *testing.T) {
	b := example(t, "queue")
	b.topic("jobs", 1)
	b.send("jobs", "1h", "nonsense", "1ms")
	first := b.start()
	first.prints("started 1h, delivery 1")
	first.prints("finished 1ms")
	b.until("the dead letter", func() bool {
		dead, err := b.Topic(b.ctx, "shop", "jobs-dead")
		return err == nil && dead.MessagesCount > 0
	})
	first.kill()
	second := b.start()
	if delivery := second.prints("started 1h, delivery "); delivery == "1" {
		t.Error("the killed worker's delivery was not counted")
	}
	second.interrupt()
}

// TestQueuesPage runs the shell commands of docs/queues.md and expects its output. Its Go code must be part of the example.
func TestQueuesPage(t *testing.T) {
	b := example(t, "queue")
	page, err := os.ReadFile("../../../docs/queues.md")
	b.must(err)
	blocks := map[string]string{}
	for _, block := range regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		blocks[block[1]] += block[2]
	}
	source, err := os.ReadFile("../../../examples/queue/main.go")
	b.must(err)
	if blocks["go"] == "" || !strings.Contains(strings.ReplaceAll(string(source), "\n\t", "\n"), blocks["go"]) {
		t.Errorf("the example lacks\n%s", blocks["go"])
	}

	whippet, err := testbin.Whippet()
	b.must(err)
	b.must(os.Symlink(whippet, filepath.Join(b.dir, "whippet")))
	shell := exec.CommandContext(b.ctx, "bash", "-euc", blocks["sh"])
	shell.Env = append(os.Environ(), "WHIPPET_CONNECT="+b.connect, "HOME="+b.dir, "PATH="+b.dir+":"+os.Getenv("PATH"))
	shell.WaitDelay = time.Second
	out, err := shell.CombinedOutput()
	if err != nil || blocks["text"] == "" {
		t.Fatalf("%v\n%s", err, out)
	}
	for line := range strings.Lines(blocks["text"]) { // on a slow machine, the redelivery may come earlier
		if !strings.Contains(string(out), line) {
			t.Errorf("the output lacks %q:\n%s", line, out)
		}
	}
}
