// Table reads what `go test -json ./test/conformance` prints and writes the table of results: a line for each row, with a cell
// for each client. It ends with how many cells passed, failed and were skipped, and with 1 when one failed.
package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// clients are the columns: the name of the sub-test, and the title.
var clients = [][2]string{
	{"go", "Go"}, {"python", "Python 0.11"}, {"rust", "Rust 0.11"}, {"python012", "Python 0.12"}, {"rust012", "Rust 0.12"},
	{"http", "HTTP"}, {"cli", "CLI"},
}

var groups = map[string]string{
	"A": "Streams and messages", "B": "Leader discovery", "C": "Basic operations", "D": "Authentication",
	"E": "Users and tokens", "F": "Permissions",
	"G": "HTTP", "H": "Topic options", "I": "Producing", "J": "Polling and offsets",
	"K": "Consumer groups", "L": "Purge, deletion and retention",
	"M": "Single-node restart and crash recovery", "N": "Replication and failover", "O": "Routing to primaries", "P": "Concurrent clients",
	"Q": "TLS and connections", "R": "Configuration", "S": "CLI", "T": "Protocol 0.12 beside 0.11",
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: go test -json ./test/conformance | table DIRECTORY-OF-THE-TESTS FILE")
		os.Exit(2)
	}
	if err := run(os.Stdin, os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func run(events io.Reader, dir, file string) error {
	rows, err := readRows(dir)
	if err != nil {
		return err
	}
	results, err := readResults(events)
	if err != nil {
		return err
	}
	t := table{results: results}
	text := t.write(rows)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return err
	}
	fmt.Printf("%d passed, %d failed, %d skipped\n", t.passed, len(t.failed), t.skipped)
	switch {
	case len(t.failed) > 0:
		return errors.New("failed:\n" + strings.Join(t.failed, "\n"))
	case results[""].action != "pass":
		return errors.New("the tests did not end well")
	}
	return nil
}

// row is a test, and what its comment says.
type row struct{ id, test, text string }

var rowName = regexp.MustCompile(`^Test([A-T]\d\d)`)

// readRows finds the tests of the rows, in order.
func readRows(dir string) (rows []row, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && rowName.MatchString(fn.Name.Name) {
				text := strings.Join(strings.Fields(fn.Doc.Text()), " ")
				rows = append(rows, row{rowName.FindStringSubmatch(fn.Name.Name)[1], fn.Name.Name, text})
			}
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	return rows, nil
}

// result is how a test ended: pass, fail or skip, and what it said last.
type result struct{ action, said string }

var saying = regexp.MustCompile(`^\s+\w+\.go:\d+: (.*)\n`)

func readResults(events io.Reader) (map[string]result, error) {
	out := map[string]result{}
	for d := json.NewDecoder(events); ; {
		var e struct{ Action, Test, Output string }
		switch err := d.Decode(&e); {
		case errors.Is(err, io.EOF):
			if len(out) == 0 {
				return nil, errors.New("no test ran")
			}
			return out, nil
		case err != nil:
			return nil, fmt.Errorf("read the results: %w", err)
		}
		r := out[e.Test]
		switch e.Action {
		case "output":
			if m := saying.FindStringSubmatch(e.Output); m != nil {
				r.said = m[1]
			}
			if e.Test == "" || strings.HasPrefix(e.Output, "panic:") {
				fmt.Fprint(os.Stderr, e.Output) // why nothing ran
			}
		case "pass", "fail", "skip":
			r.action = e.Action
		}
		out[e.Test] = r // "" is the whole package
	}
}

type table struct {
	results         map[string]result
	passed, skipped int
	failed          []string
	reasons         []string // of skipped cells; the text refers to them by number
}

func (t *table) write(rows []row) string {
	var b strings.Builder
	group := ""
	for _, r := range rows {
		if g := r.id[:1]; g != group {
			group = g
			fmt.Fprintf(&b, "\n## %s. %s\n\n| Row | Behavior |", g, groups[g])
			for _, c := range clients {
				fmt.Fprintf(&b, " %s |", c[1])
			}
			b.WriteString("\n|---|---|" + strings.Repeat(":-:|", len(clients)) + "\n")
		}
		fmt.Fprintf(&b, "| %s | %s |", r.id, strings.ReplaceAll(r.text, "|", `\|`))
		for _, cell := range t.cells(r) {
			fmt.Fprintf(&b, " %s |", cell)
		}
		b.WriteString("\n")
	}
	if len(t.reasons) > 0 {
		b.WriteString("\n## Reasons for skipped tests\n\n")
	}
	for i, reason := range t.reasons {
		fmt.Fprintf(&b, "%d. %s\n", i+1, reason)
	}
	return fmt.Sprintf(`# Conformance

Each row is a protocol behavior, checked by the test with the same id in `+"`test/conformance`"+`. The tests use the Go client, Iggy's
Python and Rust clients of protocols 0.11 and 0.12 ([versions](../docs/iggy.md#supported-clients)), plain HTTP and the CLI.
`+"`make conformance`"+` runs them and generates this page.

A number in parentheses gives the [reason for a skipped test](#reasons-for-skipped-tests). Cells are empty where a row tests the server
independently of the client.

%d passed, %d failed, %d skipped.
`, t.passed, len(t.failed), t.skipped) + b.String()
}

// cells are those of a row. One that is about the node runs for one client, or without naming any: then it counts as the first.
func (t *table) cells(r row) []string {
	cells, ran := make([]string, len(clients)), false
	for i, c := range clients {
		if result := t.results[r.test+"/"+c[0]]; result.action != "" {
			cells[i], ran = t.cell(r.id+" "+c[1], result), true
		}
	}
	if !ran {
		cells[0] = t.cell(r.id, t.results[r.test])
	}
	return cells
}

func (t *table) cell(name string, r result) string {
	switch r.action {
	case "pass":
		t.passed++
		return "yes"
	case "skip":
		t.skipped++
		i := slices.Index(t.reasons, r.said)
		if i < 0 {
			i = len(t.reasons)
			t.reasons = append(t.reasons, r.said)
		}
		return fmt.Sprintf("– (%d)", i+1)
	case "fail":
		t.failed = append(t.failed, name+": "+r.said)
		return "**no**"
	}
	t.failed = append(t.failed, name+" (did not run)")
	return "did not run"
}
