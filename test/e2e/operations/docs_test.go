package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/whippettest"
)

// operatePages returns the names of the pages that have commands.
func operatePages(t *testing.T) (names []string) {
	t.Helper()
	paths, err := filepath.Glob("../../../docs/operations/*.md")
	for _, path := range paths {
		if name := filepath.Base(path); len(readPage(t, name).commands("sh")) > 0 {
			names = append(names, name)
		}
	}
	if len(names) < 9 {
		t.Fatalf("found commands only in %v: %v", names, err)
	}
	return names
}

// TestOperateCommandsParse also covers the console blocks, whose commands need a fault, and the commands of mirrors.
func TestOperateCommandsParse(t *testing.T) {
	t.Parallel()
	for _, name := range operatePages(t) {
		for _, line := range readPage(t, name).commands("sh|console") {
			_, args, _ := strings.Cut(strings.ReplaceAll(line, "'", ""), "whippet ")
			if _, _, err := cli.Parse(strings.Fields(args)); err != nil {
				t.Errorf("%s: %s: %v", name, line, err)
			}
		}
	}
}

// TestDocumentation runs whippet's commands in the sh blocks of docs/operations against three nodes. No test runs those of Kubernetes,
// Helm and systemd. Mirrors need a second cluster: see TestDisasterRecovery and test/interop/kafka.
func TestDocumentation(t *testing.T) {
	t.Parallel()
	nodes, err := localnode.StartCluster(t.Context(), localnode.ClusterConfig{
		Executable: openTerminal(t).program, Dir: filepath.Join(t.TempDir(), "nodes"), Nodes: 3,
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
	connect := "WHIPPET_CONNECT=whippet://iggy:iggy@" + nodes.Addresses()[0]
	openTerminal(t, connect).run(t, "whippet cluster wait", "whippet topic create orders -p 3", "seq 3 | whippet topic produce orders -p 0",
		"whippet group seek billing --topic orders:0 --to-offset 2")

	for _, name := range operatePages(t) {
		if name == "secure.md" {
			continue // see TestSecureCluster
		}
		t.Run(name, func(t *testing.T) {
			sh := openTerminal(t, connect, "BACKUPS=backups")
			for _, name := range []string{"acls.txt", "quotas.txt"} { // as Kafka's scripts write them
				exported, err := os.ReadFile("../../../internal/cli/testdata/kafka-" + name)
				if err != nil {
					t.Fatal(err)
				}
				sh.write(t, name, string(exported))
			}
			for _, line := range readPage(t, name).commands("sh") {
				switch {
				case strings.HasPrefix(line, "whippet mirror "), strings.HasPrefix(line, "whippet --connect "): // a second cluster
				case strings.HasPrefix(line, "whippet backup restore "):
					sh.env = append(sh.env, "WHIPPET_CONNECT="+whippettest.Start(t).ConnectionString())
					if got := sh.run(t, line, "whippet topic consume orders --group billing --num 1"); !strings.Contains(got, `"value":"3"`) {
						t.Errorf("the restored group does not continue with the third record: %s", got)
					}
				case line == "whippet cluster health":
					sh.awaitHealth(t)
				default:
					sh.run(t, line)
				}
			}
		})
	}
}
