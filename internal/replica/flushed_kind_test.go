package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// An entry of record.KindCoordinatorFlushed, and so all before it, survives a power failure of every node of a replicated group.
func TestFlushedKindSurvivesPowerLoss(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		runInVirtualTime(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			const n, bootID = 60, "after the power failure"
			var rebooted bool
			c := newTunedCluster(t, nodes, nil, func(cfg *Config) {
				if rebooted {
					cfg.BootID = bootID
				}
			})
			leader := c.leader()
			for v := uint64(1); v <= n; v++ {
				cmd := newCommand(v)
				cmd.flushed = v == n
				if err := leader.g.Submit(t.Context(), cmd); err != nil {
					t.Fatal(err)
				}
				if err := cmd.wait(t); err != nil {
					t.Fatal(err)
				}
			}
			var disks []*vfs.Mem
			for _, m := range c.nodes {
				disks = append(disks, m.fs.CrashClone(m.id))
			}
			for i, m := range c.nodes {
				c.down(m, func(*vfs.Mem) *vfs.Mem { return disks[i] })
			}
			rebooted = true
			for _, m := range c.nodes {
				c.start(m)
			}
			c.waitEqual(upTo(n))
		})
	}
}

// A process can die between the write of such an entry and its flush. The next one counts the entry as stored.
func TestPersistSomeFlushesAtStart(t *testing.T) { inVirtualTime(t, testPersistSomeFlushesAtStart) }

func testPersistSomeFlushesAtStart(t *testing.T) {
	const n = 60
	start := func(fs *vfs.Mem, bootID string) (*Group, *listMachine) {
		cfg, m := testConfig(fs), &listMachine{t: t}
		cfg.BootID = bootID
		gc := groupConfig(5, m)
		gc.PersistSome = true
		return startGroup(t, openHost(t, cfg), gc), m
	}
	fs := vfs.NewMem(1)
	g, _ := start(fs, "first")
	for v := range uint64(n) {
		if err := submit(t, g, v+1).wait(t); err != nil {
			t.Fatal(err)
		}
	}
	fs = fs.KillClone()
	start(fs, "first")
	if _, m := start(fs.CrashClone(1), "second"); !slices.Equal(m.list(), upTo(n)) {
		t.Errorf("%d of %d values are left", len(m.list()), n)
	}
}
