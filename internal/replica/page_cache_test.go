package replica

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// evictionCounter counts the requests to drop pages of its files.
type evictionCounter struct {
	vfs.FS
	count *atomic.Int64
}

type evictionCountingFile struct {
	vfs.File
	count *atomic.Int64
}

func (fs evictionCounter) OpenFile(name string, flag int) (vfs.File, error) {
	file, err := fs.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return evictionCountingFile{file, fs.count}, nil
}

func (f evictionCountingFile) DropCache(_, _ int64) error {
	f.count.Add(1)
	return nil
}

func TestOnlyFollowersLeaveThePageCache(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var evictions [4]atomic.Int64
		c := newTunedCluster(t, 3, func(gc *GroupConfig) { gc.Machine = new(numberMachine) }, func(cfg *Config) {
			cfg.FS = evictionCounter{cfg.FS, &evictions[cfg.NodeID]}
			cfg.CacheBytes = 1 << 20
		})
		leader := c.leader()
		done := make(chan *batch, 1)
		for range 6 {
			err := leader.g.Submit(t.Context(), newBatch(1<<20, 1, done))
			if err == nil {
				err = (<-done).err
			}
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * machineTick) // virtual
		}
		for _, n := range c.nodes {
			count := evictions[n.id].Load()
			if count == 0 != (n == leader) {
				t.Errorf("node %d has evicted %d times; node %d leads", n.id, count, leader.id)
			}
		}
	})
}
