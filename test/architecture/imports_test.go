// Package architecture holds the rules of ARCHITECTURE.md that a test can check.
package architecture

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/whippetmq/whippet/"

// The tables of this file name directories without the prefix internal/. A directory includes its subdirectories.

// layers are listed from top to bottom. A package imports only from its own directory in this list, and from lower rows.
var layers = [][]string{
	{"test"},
	{"examples"},
	{"whippettest"},
	{"testkit"},
	{"cmd", "deploy"},
	{"cli"},
	{"ops"},
	{"server"},
	{"gateway"},
	{"clients"},
	{"node/machine"},
	{"node/registry"},
	{"node/admin"},
	{"node/broker", "node/mirror", "node/keeper"},
	{"node/transaction", "node/queue", "node/upkeep"},
	{"node/route"},
	{"node/store"},
	{"node/cluster", "node/controller", "node/scrub"},
	{"state"},
	{"replica"},
	{"config"},
	{"storage"},
	{"auth"},
	{"client"},
	{"protocol"},
	{"base"},
	{"wire", "objstore"},
}

// cliLayers orders the packages below cli in the same way. Only cli itself is above them, and others import nothing else.
var cliLayers = [][]string{
	{"cli/hints", "cli/completion"},
	{"cli/help"},
	{"cli/argv"},
	{"cli/benchcmd", "cli/kubernetescmd"},
	{"cli/servercmd"},
	{"cli/applycmd"},
	{"cli/topiccmd", "cli/queuecmd", "cli/partitioncmd"},
	{"cli/accesscmd", "cli/backupcmd", "cli/clustercmd", "cli/debugcmd", "cli/groupcmd", "cli/importcmd", "cli/logincmd",
		"cli/messagecmd", "cli/mirrorcmd", "cli/schemacmd", "cli/streamcmd", "cli/tiercmd", "cli/transactioncmd"},
	{"cli/review", "cli/recordio"},
	{"cli/lookup", "cli/serde"},
	{"cli/core"},
	{"cli/render", "cli/output", "cli/connect"},
	{"cli/contexts", "cli/providerlogin"},
	{"cli/secrets"},
}

// rule restricts the packages of some directories further. They may always import from their own directory.
type rule struct {
	from   []string
	only   []string // nil = all that their layer allows
	never  []string
	reason string
}

var (
	gateways      = []string{"gateway/tcp", "gateway/kafka", "gateway/http", "gateway/registryapi"}
	stateMachines = []string{"state/metadata", "state/partition", "state/coordinator"}
)

var rules = []rule{
	{from: []string{"examples"}, only: []string{"client", "wire", "server", "whippettest", "objstore"},
		reason: "examples use what their readers can"},
	{from: []string{"cmd", "deploy", "testkit", "whippettest", "test"},
		never:  slices.Concat(cliLayers...),
		reason: "what others need too belongs outside the CLI"},
	{from: gateways, never: gateways, reason: "what protocols share belongs below them"},
	{from: stateMachines, never: stateMachines, reason: "each state machine depends only on its own log"},
	{from: []string{"node/broker"}, never: []string{"replica"}, reason: "add an operation to node/store"},
	{from: []string{"ops/backup", "gateway", "node/broker", "state/compaction", "storage/nodedir"}, never: []string{"storage/segment"},
		reason: "use storage/record or storage/reader, which do not depend on how a log is stored"},
	{from: []string{"storage/segment"},
		only:   []string{"wire", "base/vfs", "protocol/compressed", "storage/journal", "storage/record", "storage/reader"},
		reason: "a log knows only its files and records"},
	{from: []string{"storage/reader"}, only: []string{"protocol/compressed", "protocol/txn", "storage/record"},
		reason: "a read needs no file system"},
	{from: []string{"storage/record"}, only: []string{"wire", "protocol/compressed", "protocol/txn"}, reason: "a format needs no file system"},
	{from: []string{"client"}, only: []string{"wire", "base/dial", "base/pace", "base/textfile", "base/units", "protocol/carrier",
		"protocol/command", "protocol/compressed", "protocol/deadletter", "protocol/kafkarecord", "protocol/keyhash"}, reason: smallClient},
	{from: []string{"protocol/carrier"}, only: []string{"wire", "base/dial", "base/httpclient", "base/textfile", "protocol/apijson",
		"protocol/command"}, reason: smallClient},
	{from: []string{"protocol/compressed"}, only: []string{"wire", "base/bubble"}, reason: smallClient},
	{from: []string{"protocol/apijson"}, only: []string{"wire", "protocol/kafkarecord"}, reason: smallClient},
}

const smallClient = "every program that uses the Go client compiles this"

// graph has the imports within this module, by package. Those of tests are not included.
type graph map[string][]string

func importGraph(t *testing.T) graph {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	g := graph{}
	for line := range strings.Lines(string(output)) {
		var names []string
		for path := range strings.FieldsSeq(line) {
			if name, ours := strings.CutPrefix(path, module); ours {
				names = append(names, strings.TrimPrefix(name, "internal/"))
			}
		}
		g[names[0]] = names[1:]
	}
	return g
}

// directoryOf returns the directory that includes a package, or "".
func directoryOf(pkg string, directories ...string) string {
	for _, dir := range directories {
		if strings.HasPrefix(pkg+"/", dir+"/") {
			return dir
		}
	}
	return ""
}

func (r rule) forbids(pkg, imported string) bool {
	own := directoryOf(pkg, r.from...)
	if own == "" || directoryOf(imported, own) != "" {
		return false
	}
	return directoryOf(imported, r.never...) != "" || r.only != nil && directoryOf(imported, r.only...) == ""
}

func (g graph) violations() (found []string) {
	all := slices.Clone(rules)
	for _, order := range [][][]string{layers, cliLayers} {
		for i, layer := range order {
			all = append(all, rule{from: layer, never: slices.Concat(order[:i+1]...), reason: "imports point down"})
		}
	}
	packages := slices.Sorted(maps.Keys(g))
	for _, pkg := range packages {
		order := layers
		if strings.HasPrefix(pkg, "cli/") {
			order = cliLayers
		}
		if directoryOf(pkg, slices.Concat(order...)...) == "" {
			found = append(found, pkg+" is in no layer: move it into an area, or add it to the layers of this test")
		}
	}
	for _, r := range all {
		for _, dir := range slices.Concat(r.from, r.only, r.never) {
			if !slices.ContainsFunc(packages, func(pkg string) bool { return directoryOf(pkg, dir) != "" }) {
				found = append(found, "a rule names "+dir+", which has no package")
			}
		}
		for pkg, imports := range g {
			for _, imported := range imports {
				if r.forbids(pkg, imported) {
					found = append(found, fmt.Sprintf("%s imports %s: %s", pkg, imported, r.reason))
				}
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func TestImportsPointDown(t *testing.T) {
	for _, violation := range importGraph(t).violations() {
		t.Error(violation)
	}
}

func TestPlantedImportsAreFound(t *testing.T) {
	actual := importGraph(t)
	for want, plant := range map[string]func(graph){
		"storage/tier imports state/metadata: imports point down": func(g graph) { g["storage/tier"] = []string{"state/metadata"} },
		"node/store imports node/route: imports point down":       func(g graph) { g["node/store"] = []string{"node/route"} },
		"node/keeper imports node/mirror/source":                  func(g graph) { g["node/keeper"] = []string{"node/mirror/source"} },
		"cli imports testkit/simnet":                              func(g graph) { g["cli"] = []string{"testkit/simnet"} },
		"cli/tiercmd imports cli/backupcmd":                       func(g graph) { g["cli/tiercmd"] = []string{"cli/backupcmd"} },
		"cli/core imports cli/review":                             func(g graph) { g["cli/core"] = []string{"cli/review"} },
		"cli/newcmd is in no layer":                               func(g graph) { g["cli/newcmd"] = nil },
		"node/broker imports replica/lag":                         func(g graph) { g["node/broker"] = []string{"replica/lag"} },
		"client imports base/vfs":                                 func(g graph) { g["client"] = []string{"base/vfs"} },
		"node/new is in no layer":                                 func(g graph) { g["node/new"] = nil },
		"a rule names storage/segment, which has no package":      func(g graph) { delete(g, "storage/segment") },
	} {
		g := maps.Clone(actual)
		plant(g)
		if got := strings.Join(g.violations(), "\n"); !strings.Contains(got, want) {
			t.Errorf("want %q, got:\n%s", want, got)
		}
	}
}
