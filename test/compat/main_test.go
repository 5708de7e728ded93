package compat

import (
	"context"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testbin"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

const (
	module = "github.com/whippetmq/whippet/"
	root   = "../.."
	// firstRelease has no Kafka listener, compaction, compression or journal, and its clusters cannot grow.
	firstRelease = "109f44d"
	// secondRelease has no transactions, ACLs, quotas, queues, mirrors or tiered storage.
	secondRelease = "c6ffc5cf"
	// thirdRelease recovers no partitions, writes no recovery points, and keeps a topic's Kafka id in a rename.
	thirdRelease = "3208f408"
	// fourthRelease has no schema registry, and imports nothing from Iggy.
	fourthRelease = "163dc45e"
	// fifthRelease delays no records, prunes no backups, and restores no single topic.
	fifthRelease = "7aa29869"
	// previousRelease is the one whose manual interfaceFile follows.
	previousRelease = "db26d107"
)

var recordAs = flag.String("record", "", "record this checkout as the release with the given commit")

func TestMain(m *testing.M) { harness.Main(m) }

// TestRecord writes the fixtures of a release, and replaces the recorded interface.
func TestRecord(t *testing.T) {
	if *recordAs == "" {
		t.Skip("needs -record")
	}
	binary, err := testbin.Variant{Release: true}.Build("cmd/whippet") // a recording must have real password hashes
	must(t, err)
	t.Setenv(harness.BinaryVariable, binary)
	dir := filepath.Join("testdata", *recordAs)
	must(t, os.Mkdir(dir, 0o755)) // fails for a release that is already recorded
	recordDelays(t, dir)
	recordPrune(t, dir)
	recordTopicRestore(t, dir)
	recordRegistry(t, dir)
	recordImport(t, dir)
	recordInterface(t, recordServices(t, dir))
	recordData(t, dir)
}

// eachRelease runs a subtest with the directory of every recorded release.
func eachRelease(t *testing.T, test func(t *testing.T, dir string)) {
	t.Helper()
	releases, err := os.ReadDir("testdata")
	releases = slices.DeleteFunc(releases, func(e fs.DirEntry) bool { return !e.IsDir() })
	if err != nil || len(releases) == 0 {
		t.Fatalf("no release is recorded: %v", err)
	}
	for _, r := range releases {
		t.Run(r.Name(), func(t *testing.T) { test(t, filepath.Join("testdata", r.Name())) })
	}
}

func isFirstRelease(dir string) bool { return filepath.Base(dir) == firstRelease }

func hasServices(dir string) bool { return !isFirstRelease(dir) && filepath.Base(dir) != secondRelease }

func hasOperations(dir string) bool { return hasServices(dir) && filepath.Base(dir) != thirdRelease }

func hasRegistryAndImport(dir string) bool {
	return hasOperations(dir) && filepath.Base(dir) != fourthRelease
}

func hasDelaysAndPrunes(dir string) bool {
	return hasRegistryAndImport(dir) && filepath.Base(dir) != fifthRelease
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// bounded is a context for a step of a test.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*harness.Patience)
	t.Cleanup(cancel)
	return ctx
}

func exists(t *testing.T, path string) bool {
	t.Helper()
	_, err := os.Stat(path)
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return err == nil
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	return b
}

func writeFile(t *testing.T, path string, b []byte) {
	t.Helper()
	must(t, os.WriteFile(path, b, 0o644))
}
