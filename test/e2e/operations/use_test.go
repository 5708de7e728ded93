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

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/whippettest"
)

// walkthrough follows a page of the manual on one node, which stands in for "whippet up".
type walkthrough struct {
	t      *testing.T
	node   *whippettest.Server
	dir    string
	blocks map[string]string // concatenated, by language
}

// startWalkthrough starts the node, and saves the files that the page tells its reader to save.
func startWalkthrough(t *testing.T, name string, options ...whippettest.Option) *walkthrough {
	t.Helper()
	t.Parallel()
	text, err := os.ReadFile("../../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	w := &walkthrough{t: t, node: whippettest.Start(t, options...), blocks: map[string]string{}}
	page := strings.NewReplacer("127.0.0.1:9092", w.node.KafkaAddr(), "127.0.0.1:8090", w.node.Addr()).Replace(string(text))
	files := map[string]string{}
	for _, m := range guideBlock.FindAllStringSubmatch(page, -1) {
		w.blocks[m[2]] += m[3]
		if m[1] != "" {
			files[m[1]] = m[3]
		}
	}
	if w.blocks["sh"] == "" {
		t.Fatalf("%s has no commands", name)
	}
	w.dir = guide{files: files}.save(t)
	return w
}

func (w *walkthrough) replace(old, replacement string) {
	w.t.Helper()
	if n := strings.Count(w.blocks["sh"], old); n != 1 {
		w.t.Fatalf("the page's commands have %q %d times", old, n)
	}
	w.blocks["sh"] = strings.Replace(w.blocks["sh"], old, replacement, 1)
}

// usePython reports whether python3 has the module. If not, it drops the lines that run python3.
func (w *walkthrough) usePython(module string) bool {
	if exec.CommandContext(w.t.Context(), "python3", "-c", "import "+module).Run() == nil {
		return true
	}
	w.t.Logf("not running the page's program: python3 lacks %s", module)
	w.blocks["sh"] = regexp.MustCompile(`(?m)^python3 .*\n`).ReplaceAllString(w.blocks["sh"], "")
	return false
}

// shell runs a script in which every command must succeed, and whose output must contain each of want.
func (w *walkthrough) shell(script string, want ...string) {
	w.t.Helper()
	program, err := testbin.Whippet()
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.WaitDelay = w.dir, time.Second
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"),
		"WHIPPET_CONNECT="+w.node.ConnectionString(), "WHIPPET_HOME="+w.dir, "WHIPPET_KEYRING=off")
	out, err := cmd.CombinedOutput()
	w.t.Logf("%s", out)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			w.t.Errorf("the output lacks %q", text)
		}
	}
}

// run runs the page's sh blocks in one shell. Their output must contain the page's text block, and each of want.
func (w *walkthrough) run(want ...string) {
	w.t.Helper()
	w.shell(w.blocks["sh"], append(want, w.blocks["text"])...)
}

func TestConceptsPage(t *testing.T) { startWalkthrough(t, "concepts.md").run() }

func TestTopicsPage(t *testing.T) { startWalkthrough(t, "topics.md").run() }

func TestApplyPage(t *testing.T) {
	w := startWalkthrough(t, "apply.md")
	w.run("Would apply 8 changes.", "exit code 1\n", "Applied 8 changes.")
	w.shell("whippet apply cluster.toml --dry-run", "The cluster matches the file.")
}

func TestGroupsPage(t *testing.T) {
	w := startWalkthrough(t, "groups.md")
	w.run()
	// The saved offsets have undone the skip.
	w.shell("whippet topic consume orders --group billing --num 1", "kettle")
}

func TestDifferencesPage(t *testing.T) {
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("kcat is not installed")
	}
	startWalkthrough(t, "kafka.md").run("hello, world\n")
}

func TestCLIPage(t *testing.T) {
	w := startWalkthrough(t, "cli.md")
	w.shell("echo bootstrap.servers=" + w.node.KafkaAddr() + " > client.properties")
	record, rest, _ := strings.Cut(w.blocks["json"], "1700000000000")
	w.run(record, rest, "\na book\n", "\norder-1 {\"total\":12}\n")
	w.shell("whippet topic consume orders-copy --offset :end", strings.Replace(record, "orders", "orders-copy", 1))
}

func TestSchemasPage(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	w := startWalkthrough(t, "schemas.md", whippettest.WithSchemaRegistry())
	old := whippettest.Start(t, whippettest.WithSchemaRegistry()).SchemaRegistryURL()
	w.shell("whippet schema register returns-value order.avsc --schema-registry-url " + old)
	w.replace("http://old-registry:8081", old)
	w.blocks["sh"] = strings.ReplaceAll(w.blocks["sh"], "http://localhost:8081", w.node.SchemaRegistryURL())
	w.run("count", "exit code 1\n", "version 2 of orders-value", `{"item":"kettle"}`+"\n", "Made 1 change")
}

func TestTransactionsPage(t *testing.T) {
	w := startWalkthrough(t, "transactions.md")
	stuck, err := kgo.NewClient(kgo.SeedBrokers(w.node.KafkaAddr()), kgo.TransactionalID("checkout-1"), kgo.TransactionTimeout(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	defer stuck.Close()
	w.shell("whippet topic create carts")
	if err := stuck.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := stuck.ProduceSync(ctx, &kgo.Record{Topic: "carts", Value: []byte("aborted")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	w.shell("echo blocked | whippet topic produce carts")

	var want []string
	if w.usePython("confluent_kafka") {
		want = append(want, "invoice for a book\n")
	}
	w.run(want...)
	w.shell("whippet topic consume carts --num 1", `"value":"blocked"`)
}

// TestIggyPage moves from a second node, which speaks the protocol of an Iggy server. "make interop-python" runs the page's programs.
func TestIggyPage(t *testing.T) {
	w := startWalkthrough(t, "iggy.md")
	from, to := whippettest.Start(t).ConnectionString(), whippettest.Start(t).ConnectionString()
	w.shell("WHIPPET_CONNECT=" + from + `
		whippet stream create shop
		whippet topic create shop orders 3
		whippet message send shop orders -p 0 a b c
		whippet consumer-group create shop orders billing
		whippet consumer-offset set billing shop orders 0 1 -k cg
		whippet consumer-offset set audit shop orders 0 0
		whippet user create alice her-password`)
	w.shell("cat > supplement.toml <<'END'\n" + w.blocks["toml"] + "\nEND")
	w.replace("iggy://USER:PASSWORD@old.example.com:8090", from)
	w.replace("whippet://USER:PASSWORD@new.example.com:8090", to)
	w.replace("whippet consumer get ", "whippet consumer-group create shop parcels delivery\nwhippet consumer get ") // as the worker does
	// Only Iggy 0.10 exports these offsets.
	const copyOffsets = "whippet --connect $WHIPPET consumer copy shop orders kafka.cg."
	w.replace(copyOffsets, "whippet --connect $WHIPPET consumer-offset set kafka.cg.reports shop orders 0 1 -k eg\n"+copyOffsets)
	want := []string{"2 committed offsets, 2 users", "Dry run: up to 3 messages", "Copied 3 messages", "The import is finished"}
	if w.usePython("apache_iggy") {
		want = append(want, "received hello", "| hello ")
	}
	w.run(want...)

	w.shell("WHIPPET_CONNECT=" + to + " whippet -u alice -p her-password pat list")
	// The group continues with the third message, in both protocols.
	w.shell("whippet --connect "+to+" message poll shop orders --group billing -m 10", "Polled 1 message ", "| c ")
	w.shell("whippet --connect "+to+" topic consume shop.orders --group billing --num 1", `"value":"c"`)
	w.shell("whippet --connect "+to+" topic consume shop.orders --group reports --num 1", `"value":"b"`)
}
