package segment

import (
	"math/rand/v2"
	"testing"
)

// TestCloseReleasesSharedHandles closes logs with unfinished work, as after a failed flush. What stays in the node's Handles would keep the
// log in memory, and the space of its deleted files in use.
func TestCloseReleasesSharedHandles(t *testing.T) {
	for _, unfinished := range []string{"deletion", "truncation", "read of an index"} {
		t.Run(unfinished, func(t *testing.T) {
			e := newEnv(t, Options{SegmentBytes: 3000})
			entries := e.append(rand.New(rand.NewPCG(6, 8)), 1, 20, 2, 300)
			oldest, handles := e.l.segs[0], e.o.Handles
			index, _ := handles.index(oldest)
			switch unfinished {
			case "deletion":
				e.l.Applied(e.l.LastIndex())
				e.l.Checkpointed(e.l.LastIndex())
				if e.l.Trim(0, 20); e.l.Reap() == nil {
					t.Fatal("nothing is deleted")
				}
			case "truncation":
				entries[1].Term++
				if _, err := e.l.Append(entries[1:2]); err != nil {
					t.Fatal(err)
				}
			}
			if err := e.l.Close(); err != nil {
				t.Fatal(err)
			}
			if unfinished == "read of an index" {
				handles.putIndex(oldest, index)
			}
			if handles.Open() != 0 || handles.pinned.Len() != 0 || handles.IndexBytes() != 0 {
				t.Errorf("%d open files, %d pinned, %d bytes of indexes", handles.Open(), handles.pinned.Len(), handles.IndexBytes())
			}
		})
	}
}
