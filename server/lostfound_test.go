package server_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

// The data directory is the top of an ext4 volume.
func TestFreshLeavesLostAndFound(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	kept := filepath.Join(dir, "lost+found")
	if err := os.Mkdir(kept, 0o700); err != nil {
		t.Fatal(err)
	}
	for range 2 { // on the empty volume, then on the data of a node
		fleet.Stop(t, fleet.Start(t, func(c *server.Config) { c.Path = dir; c.Fresh = true }))
		if _, err := os.Stat(kept); err != nil {
			t.Fatal(err)
		}
	}
}
