package nodedir

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// TestAdmit is the memory that a node has of the others.
func TestAdmit(t *testing.T) {
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	a, b := [16]byte{1}, [16]byte{2}
	for _, tt := range []struct {
		name    string
		node    uint64
		id      Identity
		suspect bool
		ok      bool
	}{
		{"first contact", 2, Identity{Directory: a, Starts: 4, Run: 1}, false, true},
		{"again", 2, Identity{Directory: a, Starts: 4, Run: 1}, false, true},
		{"another process with the same start", 2, Identity{Directory: a, Starts: 4, Run: 2}, false, false},
		{"restart", 2, Identity{Directory: a, Starts: 5, Run: 3}, false, true},
		{"older start", 2, Identity{Directory: a, Starts: 4, Run: 1}, false, false},
		{"older start that knows that it is suspect", 2, Identity{Directory: a, Starts: 3, Run: 9}, true, false},
		{"new directory", 2, Identity{Directory: b, Starts: 1, Run: 5}, false, false},
		{"new directory that knows", 2, Identity{Directory: b, Starts: 1, Run: 5}, true, true},
		{"the same, sound again", 2, Identity{Directory: b, Starts: 2, Run: 6}, false, true},
		{"the directory before", 2, Identity{Directory: a, Starts: 6, Run: 7}, false, false},
		{"the directory before, suspect for an older reason", 2, Identity{Directory: a, Starts: 6, Run: 7}, true, false},
		{"a third directory", 2, Identity{Directory: [16]byte{3}, Starts: 1, Run: 8}, true, true},
		{"the second again", 2, Identity{Directory: b, Starts: 3, Run: 9}, true, false},
		{"the first again", 2, Identity{Directory: a, Starts: 6, Run: 7}, true, false},
		{"no node", 0, Identity{Directory: a}, false, false},
		{"this node", 1, Identity{Directory: a}, false, false},
	} {
		if err := d.Peers.Admit(tt.node, tt.id, tt.suspect); (err == nil) != tt.ok {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
	closeDir(t, d)
	if err := open(t, testConfig(fs)).Peers.Admit(2, Identity{Directory: a, Starts: 9}, true); err == nil {
		t.Error("forgotten over a restart")
	}
}
