// Package architecture holds the rules of ARCHITECTURE.md that a test can check.
package architecture

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/whippetmq/whippet/"

// floors lists the packages from the ground up. A package may import only packages of lower floors (and, where they
// share a floor, none of that floor), so that a change is never felt below.
var floors = [][]string{
	{"internal/testrace", "internal/scale"},
	{"wire", "internal/group", "internal/health", "internal/vfs", "internal/clock", "internal/loglimit", "internal/memory", "internal/metrics",
		"internal/socket", "internal/textfile", "internal/testport", "internal/simnet", "internal/virtualtime",
		"internal/testca", "internal/testalloc", "internal/testseed", "internal/testwait", "objstore"},
	{"internal/command", "internal/txn", "internal/machine", "internal/simprocess", "internal/bubble", "internal/telemetry", "internal/cursor",
		"internal/assignor", "internal/principal", "internal/kafkarecord", "internal/quota", "internal/acl", "internal/simstore", "objstore/s3"},
	{"internal/audit", "internal/schema", "internal/units", "internal/recordbatch",
		"internal/compressed", "internal/keyhash", "internal/deadletter", "internal/recordview", "internal/share"},
	{"internal/carrier", "internal/carrier/rest", "internal/journal", "internal/record"},
	{"internal/reader", "internal/record/recordtest"},
	{"internal/segment", "internal/credential", "client", "internal/bench/report", "internal/bench/floor", "internal/tier"},
	{"internal/nodedir", "internal/replica/presence", "internal/replica/membership", "internal/replica/side", "internal/replica/lag",
		"internal/cli/output", "internal/cli/contexts", "internal/localnode", "internal/cli/secrets"},
	{"internal/replica/recovery", "internal/replica/snapshot", "internal/placement"},
	{"internal/replica"},
	{"internal/replica/transport", "internal/metadata", "internal/partition", "internal/coordinator", "internal/config"},
	{
		"internal/cluster", "internal/backup", "internal/compaction", "internal/lease", "internal/controller", "internal/topicconfig",
		"internal/scrub",
	},
	{"internal/store"},
	{"internal/route", "internal/mirror/convert", "internal/mirror/source", "internal/mirror/sourcetest"},
	{"internal/mirror", "internal/tier/keeper"},
	{"internal/broker"},
	{"internal/gateway/v012", "internal/issuer", "internal/schemaregistry"},
	{"internal/gateway"},
	{"internal/gateway/tcp", "internal/gateway/kafka", "internal/gateway/http"},
	{"server"},
	{"whippettest", "internal/bench", "internal/sim"},
	{"internal/cli"},
	{"cmd/whippet", "deploy/pack"},
}

// alone lists packages with a stricter rule than their floor: all of ours that they may import.
var alone = map[string][]string{
	"client": {
		"wire", "internal/carrier", "internal/carrier/rest", "internal/compressed", "internal/textfile", "internal/units", "internal/keyhash",
		"internal/kafkarecord", "internal/command", "internal/deadletter",
	},
	"internal/carrier":      {"wire"},
	"internal/carrier/rest": {"wire", "internal/schema", "internal/command"},
	"internal/compressed":   {"wire", "internal/bubble"},
	"internal/schema":       {"wire", "internal/kafkarecord"},
	"wire":                  {},
	"internal/record":       {"wire", "internal/compressed", "internal/txn"},
	"internal/segment":      {"wire", "internal/compressed", "internal/journal", "internal/record", "internal/reader", "internal/vfs"},
	"internal/reader":       {"internal/compressed", "internal/record", "internal/txn"},
}

type listed struct {
	ImportPath string
	Imports    []string
}

func packages(t *testing.T) []listed {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Imports", module+"...")
	output, err := command.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []listed
	decoder := json.NewDecoder(strings.NewReader(string(output)))
	for {
		var p listed
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatalf("go list output: %v", err)
		}
		all = append(all, p)
	}
}

func TestImportsPointDown(t *testing.T) {
	floor := map[string]int{}
	for number, names := range floors {
		for _, name := range names {
			floor[name] = number
		}
	}
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		if strings.HasPrefix(name, "test/") {
			continue
		}
		if strings.HasPrefix(name, "examples/") {
			for _, path := range p.Imports {
				if strings.HasPrefix(path, module+"internal/") {
					t.Errorf("%s imports %s: examples use what their readers can", name, path)
				}
			}
			continue
		}
		own, known := floor[name]
		if !known {
			t.Errorf("%s belongs to no layer: add it to ARCHITECTURE.md and to this test", name)
			continue
		}
		for _, path := range p.Imports {
			imported, ours := strings.CutPrefix(path, module)
			if !ours {
				continue
			}
			if below, known := floor[imported]; known && below >= own {
				t.Errorf("%s (floor %d) imports %s (floor %d): imports point down only", name, own, imported, below)
			}
		}
	}
}

// TestCommandLineKeepsItsParts: the packages below internal/cli stand on low floors, and are the command line's alone all the same.
func TestCommandLineKeepsItsParts(t *testing.T) {
	const parts = module + "internal/cli/"
	for _, p := range packages(t) {
		if strings.HasPrefix(p.ImportPath+"/", parts) {
			continue
		}
		for _, path := range p.Imports {
			if strings.HasPrefix(path, parts) {
				t.Errorf("%s imports %s: what others need too belongs outside internal/cli", p.ImportPath, path)
			}
		}
	}
}

func TestStricterRules(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		allowed, strict := alone[name]
		if !strict {
			continue
		}
		for _, path := range p.Imports {
			imported, ours := strings.CutPrefix(path, module)
			if ours && !slices.Contains(allowed, imported) {
				t.Errorf("%s imports %s: it may import only %v of this module", name, imported, allowed)
			}
		}
	}
}
