package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each row has one test and says something, and none is left out between others.
func TestRows(t *testing.T) {
	rows, err := readRows("..")
	if err != nil || len(rows) == 0 {
		t.Fatal(rows, err)
	}
	for i, r := range rows {
		if r.text == "" {
			t.Errorf("%s has no comment", r.test)
		}
		if first := strings.HasSuffix(r.id, "01"); !first && (i == 0 || rows[i-1].id[:1] != r.id[:1] || next(rows[i-1].id) != r.id) {
			t.Errorf("%s does not follow the row before it", r.test)
		}
	}
}

func next(id string) string {
	b := []byte(id)
	if b[2]++; b[2] > '9' {
		b[1], b[2] = b[1]+1, '0'
	}
	return string(b)
}

func TestTable(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source := `package x

// The first row
// holds.
func TestA01First(t *testing.T) {}

// The second one is about the node.
func TestA02Second(t *testing.T) {}

// Nobody knows about the third.
func TestA03Third(t *testing.T) {}

func TestOther(t *testing.T) {}
`
	if err := os.WriteFile(filepath.Join(dir, "a_test.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	events := `{"Action":"pass","Test":"TestA01First/go"}
{"Action":"output","Test":"TestA01First/python","Output":"    session_test.go:95: it cannot\n"}
{"Action":"skip","Test":"TestA01First/python"}
{"Action":"output","Test":"TestA01First/rust","Output":"    session_test.go:95: it cannot\n"}
{"Action":"skip","Test":"TestA01First/rust"}
{"Action":"output","Test":"TestA01First/http","Output":"    a_test.go:7: got 7, want 8\n"}
{"Action":"fail","Test":"TestA01First/http"}
{"Action":"fail","Test":"TestA01First"}
{"Action":"pass","Test":"TestA02Second"}
`
	file := filepath.Join(dir, "table.md")
	err := run(strings.NewReader(events), dir, file)
	if err == nil || err.Error() != "failed:\nA01 HTTP: got 7, want 8\nA03 (did not run)" {
		t.Errorf("got %v", err)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(b), "\n")
	for _, want := range []string{
		"2 passed, 2 failed, 2 skipped.", "| A01 | The first row holds. | yes | – (1) | – (1) |  |  | **no** |  |",
		"| A02 | The second one is about the node. | yes |  |  |  |  |  |  |",
		"| A03 | Nobody knows about the third. | did not run |  |  |  |  |  |  |", "1. it cannot",
	} {
		if !slices.Contains(lines, want) {
			t.Errorf("%q is missing in\n%s", want, b)
		}
	}
	if err := run(strings.NewReader(""), dir, file); err == nil {
		t.Error("no results are taken for a success")
	}
}
