package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/test/testbin"
	"github.com/whippetmq/whippet/whippettest"
)

// TestDocumentation runs the commands of docs/operations against three nodes, page by page: whippet's own, also those for a pod.
// Those of Kubernetes, Helm and systemd are run by nobody. Mirrors need a second cluster: see TestDisasterRecovery and test/interop/kafka.
func TestDocumentation(t *testing.T) {
	dir := t.TempDir()
	program, err := testbin.Whippet()
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := localnode.StartCluster(t.Context(), localnode.ClusterConfig{
		Executable: program, Dir: filepath.Join(dir, "nodes"), Nodes: 3,
		// A stall of the machine must not start an election.
		Settings: fmt.Sprintf("cluster.heartbeat_timeout = \"5 s\"\ntiered.location = %q", t.TempDir()),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := nodes.Stop(); err != nil {
			t.Error(err)
		}
	}()
	if err := nodes.Await(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(program)+":"+os.Getenv("PATH"))
	t.Setenv("WHIPPET_CONNECT", "iggy://iggy:iggy@"+nodes.Addresses()[0])
	t.Setenv("BACKUPS", filepath.Join(dir, "backups"))
	run := func(t *testing.T, line string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
		return string(out)
	}
	for _, name := range []string{"acls.txt", "quotas.txt"} { // as Kafka's scripts write them
		exported, err := os.ReadFile("../../internal/cli/testdata/kafka-" + name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), exported, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	run(t, "whippet cluster wait && whippet stream create shop")
	pages, err := filepath.Glob("../../docs/operations/*.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(filepath.Base(page), func(t *testing.T) {
			if !strings.Contains(string(text), "```sh") || page == disasterRecoveryPage {
				return
			}
			run(t, `whippet topic delete shop orders
				whippet topic create shop orders 3 && whippet message send shop orders -p 0 a b c &&
				whippet consumer-group create shop orders billing && whippet consumer-offset set billing shop orders 0 1 -k cg`)
			for _, block := range regexp.MustCompile("(?ms)^ *```sh$(.*?)^ *```$").FindAllStringSubmatch(string(text), -1) {
				for line := range strings.Lines(block[1]) {
					line = regexp.MustCompile(`^kubectl exec \S+ -- /`).ReplaceAllString(strings.TrimSpace(line), "")
					if (strings.HasPrefix(line, "whippet ") || strings.Contains(line, "| whippet ")) && !strings.HasPrefix(line, "whippet mirror ") {
						commands++
						if strings.HasPrefix(line, "whippet backup restore") {
							t.Setenv("WHIPPET_CONNECT", whippettest.Start(t).ConnectionString()) // the new cluster of the page
						}
						if strings.HasPrefix(line, "whippet stream create shop") {
							run(t, "whippet stream delete shop") // the page begins without it
						}
						run(t, line)
					}
				}
			}
		})
	}
	if commands < 5 {
		t.Errorf("%d commands found: this test looks in the wrong place", commands)
	}
}
