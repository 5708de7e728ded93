package kafka

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
	"github.com/whippetmq/whippet/internal/testkit/avrotest"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

func TestSchemaVerdictsOfJavaAvro(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	var pairs []string
	for range 10_000 {
		a, b := avrotest.Pair(random)
		pairs = append(pairs, a+"\t"+b, b+"\t"+a)
	}
	lines := slices.Collect(strings.Lines(run(t, strings.Join(pairs, "\n"), ownJava(t, "avro", "AvroVerdicts")...)))
	if len(lines) != len(pairs) {
		t.Fatalf("%d verdicts for %d pairs", len(lines), len(pairs))
	}
	parse := func(text string) *format.Schema {
		s, err := format.Parse(format.Avro, []format.Source{{Text: text}})
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		return s
	}
	counts := map[string]int{}
	for i, pair := range pairs {
		readerText, writerText, _ := strings.Cut(pair, "\t")
		verdict, respelled, _ := strings.Cut(lines[i], "\t")
		counts[verdict]++
		reader := parse(readerText)
		if ours := format.Check(reader, parse(writerText)); (len(ours) == 0) != (verdict == "COMPATIBLE") {
			t.Errorf("Java says %s, we say %v\nreader %s\nwriter %s", verdict, ours, readerText, writerText)
		}
		if parse(respelled).Identity() != reader.Identity() { // a lookup after a move depends on this
			t.Errorf("Java's spelling has another identity\n%s\n%s", readerText, respelled)
		}
	}
	if t.Log(counts); min(counts["COMPATIBLE"], counts["INCOMPATIBLE"]) < len(pairs)/5 {
		t.Error("the pairs are too one-sided")
	}
}

// runSchemaSuite runs a client's own tests. They must leave records in the registry's topic, which proves that they did not use a mock.
func (c *cluster) runSchemaSuite(t *testing.T, summary, dir string, command ...string) {
	t.Helper()
	registryClient(t, c.registryURLs()[0])
	cmd := exec.CommandContext(deadline(t), command[0], command[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), summary) {
		t.Fatalf("%v\n%s", err, out)
	}
	if records, err := c.fetchAll(deadline(t), "_schemas"); len(records) == 0 {
		t.Errorf("the registry has stored nothing: %v", err)
	}
}

func TestSchemaSuiteOfConfluentGo(t *testing.T) {
	programs, dir := installed(t, "go-schemas"), filepath.Join(t.TempDir(), "kafka") // it reads ../kafka/testconf.json
	c := startWhippet(t, 1, withRegistry)
	check(t, os.CopyFS(dir+"/test/avro", os.DirFS(programs+"/avro")))
	check(t, os.WriteFile(dir+"/testconf.json", fmt.Appendf(nil, `{"SchemaRegistryURL":%q}`, c.registryURLs()[0]), 0o600))
	c.runSchemaSuite(t, "--- PASS: TestClient ", dir, programs+"/client.test", "-test.v", "-test.run=^TestClient$")
}

func TestSchemaSuiteOfConfluentJavaScript(t *testing.T) {
	modules, dir := installed(t, "node-schemas")+"/node_modules", t.TempDir()
	c := startWhippet(t, 1, withRegistry)
	// Jest finds no tests inside node_modules, so ours loads the suite. First it replaces the suite's fixed address and user.
	loader := fmt.Sprintf(`const { clientConfig } = require(%[1]q + "/test/test-constants");
		clientConfig.baseURLs = [%[2]q];
		clientConfig.basicAuthCredentials.userInfo = "iggy:iggy";
		require(%[1]q + "/e2e/schemaregistry-client.spec");`, modules+"/@confluentinc/schemaregistry/dist", c.registryURLs()[0])
	check(t, os.WriteFile(dir+"/client.test.js", []byte(loader), 0o600))
	check(t, os.WriteFile(dir+"/jest.config.json", []byte(`{"transform":{},"testTimeout":60000}`), 0o600))
	c.runSchemaSuite(t, "8 passed, 8 total", dir, modules+"/.bin/jest", "--no-colors")
}
