package simulation

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	// flushedMessage is part of what a stopping node logs once a kill no longer counts as a power failure.
	flushedMessage = "can now be killed safely"

	onAllNodes, whileWaiting, beforeTheExit = "on all nodes", "while it waits", "before the exit"
)

var reclaimedMachineRow = row{
	name: "reclaimed machine", run: reclaimMachines, sometimes: []string{onAllNodes, whileWaiting, beforeTheExit},
}

// addReclaimedMachine has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addReclaimedMachine(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x73706f74))
	if oneIn(rng, 6) || shutdownsWait(p.Cluster) && oneIn(rng, 2) {
		p.Steps = append(p.Steps, generateStep(rng, p, reclaimedMachineRow, nil))
	}
}

// reclaimMachines is the end of a spot machine: SIGTERM, SIGKILL soon after, and a start elsewhere with only the flushed data.
// It tells the model of no damage, so it excuses nothing.
func reclaimMachines(s *step) bool {
	nodes := []*node{s.node}
	if oneIn(s.rng, 3) {
		s.saw(onAllNodes)
		nodes = s.members()
	} else if other := s.otherNode(); other != nil && shutdownsWait(s.plan.Cluster) {
		defer other.kill()() // so that the target has to wait
	}
	var reclaiming sync.WaitGroup
	for _, n := range nodes {
		p, release := n.hold()
		defer release()
		if p == nil {
			continue
		}
		notice := upTo(s.rng, pick(s.rng, time.Millisecond, 100*time.Millisecond, 5*time.Second))
		seed := s.rng.Uint64()
		reclaiming.Go(func() { s.reclaim(p, notice, seed) })
	}
	reclaiming.Wait()
	s.last()
	return true
}

// reclaim cuts the power a while after the node has reported its flush. A node that does not get that far keeps its page cache.
func (s *step) reclaim(p *process, notice time.Duration, seed uint64) {
	n := p.node
	s.log(n.name, "stops")
	p.terminate()
	select {
	case <-p.flushed:
		s.sleepUntil(p.exited, notice)
	case <-p.exited:
	case <-s.troubleOver:
	case <-s.ctx.Done():
	}
	if !p.Dead() {
		s.log(n.name, "is killed")
		s.saw(beforeTheExit)
		if !isClosed(p.stopping) {
			s.saw(whileWaiting)
		}
	}
	n.bury(p)
	if !isClosed(p.flushed) {
		return
	}
	s.log(n.name, "loses its page cache")
	s.history.TearWrites(n.name)
	n.reboot(func(disk *vfs.Mem) *vfs.Mem {
		after := disk.CrashClone(seed)
		// Another fault may have replaced the disk, or kept the node from storing a suspicion.
		lock, err := after.Stat(dataDir + "/" + nodedir.LockName)
		if err == nil && lock.Size == 0 && n.boots == p.boot {
			n.flushedBoot = n.boots + 1
		}
		return after
	})
}

// noteFlush takes the node's report of its flush. That of a dead process may describe writes that have missed the disk.
func (p *process) noteFlush() {
	if !p.Dead() {
		close(p.flushed)
	}
}

// expectNoPowerFailure checks the first start after a reclaim. It requires n.mu.
func (n *node) expectNoPowerFailure(m *machine.Machine) {
	if n.flushedBoot == 0 || n.flushedBoot != n.boots {
		return
	}
	n.flushedBoot = 0
	m.Attach = func(c machine.Controls) {
		if c.Parts().Host.Identity().Unclean {
			n.w.fail(model.SafeKills, "%s had reported its flush, but starts as after a power failure", n.name)
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
