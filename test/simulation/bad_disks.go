package simulation

import (
	"math/rand/v2"
	"path"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// stalledDiskMessage is logged by a node that finds its disk hung or slow.
const stalledDiskMessage = "the disk is far slower than those of the other nodes"

// badDiskRows are faults of disks whose nodes still answer pings.
var badDiskRows = []row{
	{name: "hung disk", outage: true, run: hangDisk},
	{name: "crawling disk", outage: true, run: crawlDisk},
	{name: "all disks crawl", run: crawlAllDisks},
}

// lastingDiskRows are faults of disks that an operator must end.
var lastingDiskRows = []row{
	{name: "frozen disk", outage: true, replayOnly: true, run: freezeDisk, sometimes: []string{"replaced", "recovered"}},
	{
		name: "overflowing topic", outage: true, run: overflowDisks,
		sometimes: []string{"delete", "purge", "trim", "retention", "beside a dead node"},
	},
}

// addBadDisks has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addBadDisks(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x6469736b73))
	if p.Cluster.Nodes < 3 || !oneIn(rng, 3) {
		return
	}
	if findRow(p.Outage.Row).isFault() { // not an outage of the object store
		p.Outage.Row = pick(rng, "hung disk", "hung disk", "crawling disk")
	}
	s := generateStep(rng, p, pick(rng, badDiskRows...), nil)
	s.Stays = false
	p.Steps = append(p.Steps, s)
}

// delayable reports whether an operation may take long. Others run under mutexes, whose waiters would stop the virtual time.
func delayable(op vfs.Op) bool {
	return op.Kind == vfs.OpSync && (path.Ext(op.Name) == ".log" || path.Base(op.Name) == nodedir.ProbeName)
}

// awaitDisk delays an operation while the node's disk hangs or all disks crawl.
func (p *process) awaitDisk(op vfs.Op) {
	p.awaitThaw(op)
	if n := p.node; delayable(op) {
		// All disks recover at once. One whose last flush went on would really be slower than the others.
		for began := time.Now(); time.Since(began) < time.Duration(n.w.flushDelay.Load()); {
			time.Sleep(50 * time.Millisecond)
		}
		for n.diskHangs.Load() > 0 && !p.Dead() && !n.held() { // an operator would repair the disk if a shutdown waited for it
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func (n *node) held() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.holds > 0
}

// impairDisk takes the step's node out of service for as long as the step lasts.
func (s *step) impairDisk() bool {
	s.node.hadSlowDisk.Store(true)
	s.node.outages.Add(1)
	defer s.node.outages.Add(-1)
	s.last()
	return true
}

func hangDisk(s *step) bool {
	s.node.diskHangs.Add(1)
	defer s.node.diskHangs.Add(-1)
	return s.impairDisk()
}

func crawlDisk(s *step) bool {
	delay := 400*time.Millisecond + upTo(s.rng, 2*time.Second)
	defer s.node.addDiskFault(func(op vfs.Op) (time.Duration, error) {
		if !delayable(op) {
			return 0, nil
		}
		return delay, nil
	})()
	return s.impairDisk()
}

func crawlAllDisks(s *step) bool {
	s.flushDelay.Store(int64(300*time.Millisecond + upTo(s.rng, time.Second)))
	defer s.flushDelay.Store(0)
	s.last()
	return true
}

// checkDiskVerdict fails if a node gives up its leaderships although its disk has never been slower than the others.
// On the real clock, a starved process can make any operation slow.
func (n *node) checkDiskVerdict(logged string) {
	if strings.Contains(logged, stalledDiskMessage) && !n.hadSlowDisk.Load() && !n.w.realClock {
		n.w.fail(model.NoFlapping, "%s logs %s", n.name, logged)
	}
}
