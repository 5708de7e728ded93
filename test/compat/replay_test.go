package compat

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// TestMetadataReplay applies each metadata log of a release from its first entry. The state must equal every checkpoint that the
// release wrote on the way. Package metadata has recorded logs that reach more of the rules.
func TestMetadataReplay(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, dir string) {
		archives, err := filepath.Glob(filepath.Join(dir, "*.zip"))
		must(t, err)
		compared := 0
		for _, archive := range archives {
			r, err := zip.OpenReader(archive)
			must(t, err)
			compared += replayMetadata(t, filepath.Base(archive), r)
			must(t, r.Close())
		}
		if compared < 4 {
			t.Errorf("compared only %d checkpoints", compared)
		}
	})
	t.Run("before the first release", func(t *testing.T) {
		if compared := replayMetadata(t, "storage", os.DirFS(root+"/test/integration/storage/testdata")); compared < 2 {
			t.Errorf("compared only %d checkpoints", compared)
		}
	})
}

// replayMetadata replays the log of each data directory in files, and returns the number of checkpoints that it has compared.
func replayMetadata(t *testing.T, name string, files fs.FS) (compared int) {
	groups, err := fs.Glob(files, "*/metadata")
	must(t, err)
	for _, group := range groups {
		t.Run(path.Join(name, path.Dir(group)), func(t *testing.T) {
			sub, err := fs.Sub(files, group)
			must(t, err)
			dir := t.TempDir()
			must(t, os.CopyFS(dir, sub))
			checkpoints, err := fs.Glob(sub, "state-*.ckpt")
			must(t, err)
			m := metadata.New(metadata.Config{})
			for _, e := range readEntries(t, filepath.Join(dir, "0", "00000000000000000000.log")) {
				if record.KindOf(e.Data) == record.KindMetadata {
					must(t, m.Apply(e, nil))
				}
				at := slices.Index(checkpoints, segment.CheckpointName(e.Index))
				if at < 0 {
					continue
				}
				if got, want := m.Checkpoint(nil), readState(t, dir, e.Index); !bytes.Equal(got, want) {
					t.Errorf("the state at index %d differs from the release's checkpoint:\n%x\nwant:\n%x", e.Index, got, want)
				}
				checkpoints = slices.Delete(checkpoints, at, at+1)
				compared++
			}
			if len(checkpoints) > 0 {
				t.Errorf("the log does not reach %v", checkpoints)
			}
		})
	}
	return compared
}

func readEntries(t *testing.T, file string) (entries []record.Entry) {
	b := readFile(t, file)
	_, start, reason := record.ParseSegmentHeader(b)
	if reason != "" {
		t.Fatal(reason)
	}
	scanner := record.Scanner{File: bytes.NewReader(b), End: int64(len(b)), State: start, Chained: true}
	for {
		h, stored, err := scanner.Next()
		if errors.Is(err, io.EOF) {
			return entries
		}
		must(t, err)
		entries = append(entries, record.Entry{Index: h.Index, Term: h.Term, Data: record.EntryData(bytes.Clone(stored), &h)})
	}
}

// readState returns the state machine's part of a checkpoint.
func readState(t *testing.T, dir string, index uint64) []byte {
	body, err := segment.ReadCheckpoint(vfs.OS(), dir, uint64(replica.MetadataGroup), index)
	must(t, err)
	_, _, state, err := snapshot.DecodeCheckpoint(body, 1)
	must(t, err)
	return state
}
