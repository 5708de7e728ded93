package simulation

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const restartedWithoutInodes = "with a restart"

var inodeShortageRow = row{name: "no inodes", run: exhaustInodes, sometimes: []string{restartedWithoutInodes}}

// addInodeShortage has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addInodeShortage(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x696e6f6465))
	if oneIn(rng, 8) {
		p.Steps = append(p.Steps, generateStep(rng, p, inodeShortageRow, nil))
	}
}

// exhaustInodes gives a disk a count of inodes, and then lets another program take all or most of the free ones.
func exhaustInodes(s *step) bool {
	n := s.node
	defer n.withDisk(func(disk *vfs.Mem) { disk.SetInodes(0) })
	n.withDisk(func(disk *vfs.Mem) { disk.SetInodes(disk.UsedInodes() + 1000) })
	sleep(s.ctx, 1500*time.Millisecond) // the node creates its spare files
	free := pick(s.rng, 0, s.rng.Uint64N(10))
	n.withDisk(func(disk *vfs.Mem) { disk.SetInodes(disk.UsedInodes() + free) })
	if oneIn(s.rng, 2) {
		s.saw(restartedWithoutInodes)
		s.sleepUntil(s.troubleOver, upTo(s.rng, time.Second))
		end := pick(s.rng, n.kill, n.stop)
		release := end()
		release()
	}
	s.last()
	return true
}

// checkSpareInodes takes the error with which a process has exited.
func (n *node) checkSpareInodes(exit error) {
	if !errors.Is(exit, nodedir.ErrNoInodes) {
		return
	}
	var spares []vfs.DirEntry
	n.withDisk(func(disk *vfs.Mem) {
		spares, _ = disk.List(dataDir + "/" + nodedir.SpareInodesName) // it may not exist
	})
	if len(spares) > 0 {
		n.w.fail(model.SpareInodes, "%s has %d spare inodes, but exits: %v", n.name, len(spares), exit)
	}
}
