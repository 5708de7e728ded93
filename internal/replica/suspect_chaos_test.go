package replica

import (
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

// TestDoubtChaos lets one node after the other die in every way there is, under load: killed, without power, emptied,
// replaced by an old copy, cut off. One at a time may have lost something, so nothing that was acknowledged is lost.
func TestDoubtChaos(t *testing.T) {
	runInVirtualTime(t, "kept", func(t *testing.T) { doubtChaos(t, 1<<40) })
	runInVirtualTime(t, "trimmed", func(t *testing.T) { doubtChaos(t, 60) })
}

func doubtChaos(t *testing.T, keep uint64) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	d := newDoubtCluster(t, 3, withData(8<<10, keep))
	old := map[uint64]*vfs.Mem{}
	mu, progress, check := d.load(t)
	rounds := 14
	if testing.Short() {
		rounds = 5
	}
	did := map[string]int{}
	for range rounds {
		progress()
		n := d.nodes[rng.IntN(3)]
		what := []string{"kill", "power", "wipe", "old copy", "isolate"}[rng.IntN(5)]
		if what == "old copy" && old[n.id] == nil {
			what = "power"
		}
		did[what]++
		if what == "isolate" {
			d.net.isolate(n.id, true)
			d.leader(d.others(n)...)
			d.net.isolate(n.id, false)
		} else {
			mu.Lock()
			d.powerOff(n, 0)
			before := n.fs.KillClone()
			switch what {
			case "power":
				n.fs = n.fs.CrashClone(rng.Uint64())
			case "wipe":
				n.fs = vfs.NewMem(rng.Uint64())
			case "old copy":
				n.fs = old[n.id]
			}
			old[n.id] = before
			mu.Unlock()
			d.leader(d.others(n)...)
			progress()
			mu.Lock()
			d.boot(n)
			mu.Unlock()
		}
		waitFor(t, "all to be sound", func() bool { return len(d.suspects()) == 0 })
		d.leader()
	}
	t.Log(did)
	check()
	for _, n := range d.nodes[1:] {
		sameFiles(t, d.nodes[0], n)
	}
}
