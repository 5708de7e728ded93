package partition

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// tryStart is startNode for a start that may fail. The node must be stopped in any case.
func tryStart(t *testing.T, fs vfs.FS) (*node, error) {
	c := clock.System(nil)
	host, err := replica.Open(t.Context(), replica.Config{
		FS: fs, Dir: "node", NodeID: 1, BootID: "boot", Clock: c, Shards: 1, BallastBytes: -1, ReserveBytes: -1,
	})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t: t, host: host, p: New(Config{Stream: 1, Topic: 2, Partition: 3, Clock: c})}
	n.g, err = host.StartGroup(t.Context(), replica.GroupConfig{
		ID: replica.PartitionGroup(5, 3), Dir: "node/part", Voters: []uint64{1}, SegmentBytes: 20_000, Machine: n.p,
	})
	if err != nil {
		return n, err
	}
	return n, n.g.WaitReady(t.Context())
}

// sendBatches appends batches, and then more than a page of control records, which state no offset.
func (n *node) sendBatches(client uint64, count int) {
	for request := range uint64(count) {
		s := n.send(client, request+1, rawBatch(3, request, make([]byte, 300)))
		if s.Err != nil {
			n.t.Fatal(s.Err)
		}
	}
	for key := range uint32(50) {
		w := store(key, 1)
		done := make(chan struct{})
		w.Done = func(*OffsetWrite) { close(done) }
		err := n.g.Submit(n.t.Context(), w)
		if err != nil {
			n.t.Fatal(err)
		}
		<-done
	}
}

// logFiles returns the contents of the segments and their indexes.
func logFiles(t *testing.T, fs vfs.FS) map[string]string {
	const dir = "node/part/0"
	entries, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, e := range entries {
		data, err := vfs.ReadFile(fs, path.Join(dir, e.Name), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		files[path.Join(dir, e.Name)] = string(data)
	}
	return files
}

// removeFiles deletes the files of a directory whose names contain a text.
func removeFiles(t *testing.T, fs vfs.FS, dir, text string) {
	entries, err := fs.List(dir)
	for _, e := range entries {
		if strings.Contains(e.Name, text) {
			err = errors.Join(err, fs.Remove(path.Join(dir, e.Name)))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// layout restarts a node, offers the writes unless it has them, and describes its segments and batches.
func layout(t *testing.T, fs *vfs.Mem, written bool) (found []string) {
	n := startNode(t, fs)
	defer n.stop()
	if !written {
		n.sendBatches(2, 30)
	}
	for _, s := range n.g.Log().Segments() {
		found = append(found, fmt.Sprintf("segment %d-%d of %d bytes", s.BaseOffset, s.NextOffset, s.DataBytes))
	}
	checkLog(t, n.p, 70, func(base, mark uint64) bool {
		found = append(found, fmt.Sprintf("batch %d at %d", mark, base))
		return true
	})
	return found
}

// Each page of a sole replica's log is unreadable during one start.
func TestReadErrorAtStartLeavesNoTrace(t *testing.T) {
	graceful := vfs.NewMem(1)
	n := startNode(t, graceful)
	n.sendBatches(1, 40)
	killed := graceful.KillClone()
	n.stop()
	removeFiles(t, killed, "node/part", "state-") // checkpoints are written in the background, so none may exist yet
	unindexed := graceful.KillClone()
	removeFiles(t, unindexed, "node/part/0", ".index")
	for name, disk := range map[string]*vfs.Mem{"graceful stop": graceful, "kill": killed, "no indexes": unindexed} {
		t.Run(name, func(t *testing.T) {
			want := layout(t, disk.KillClone(), false)
			files := logFiles(t, disk)
			refused := 0
			for _, file := range slices.Sorted(maps.Keys(files)) {
				for at := int64(0); at < int64(len(files[file])); at += record.PageSize {
					mem := disk.KillClone()
					n, err := tryStart(t, vfs.NewFaulty(mem, func(op vfs.Op) error {
						if op.Kind == vfs.OpRead && op.Name == file && op.Off < at+record.PageSize && op.Off+int64(op.Len) > at {
							return syscall.EIO
						}
						return nil
					}))
					if err == nil {
						n.sendBatches(2, 30)
					}
					n.stop()
					if err != nil {
						refused++
						if !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), "whippet partition recover") {
							t.Errorf("%s at %d: %v", file, at, err)
						}
						// If the log has opened and its replay has failed, the election has appended its empty entry.
						unchanged := func(now, before string) bool { return now == before || n.g != nil && strings.HasPrefix(now, before) }
						after := logFiles(t, mem)
						maps.DeleteFunc(after, func(name, _ string) bool { return n.g != nil && files[name] == "" })
						if !maps.EqualFunc(after, files, unchanged) {
							t.Errorf("%s at %d: the failed start has changed files", file, at)
						}
					}
					got := layout(t, mem, err == nil)
					if !slices.Equal(got, want) {
						t.Fatalf("%s at %d: %q, want %q", file, at, got, want)
					}
				}
			}
			if refused == 0 {
				t.Error("no start has failed")
			}
		})
	}
}
