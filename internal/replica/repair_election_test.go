package replica

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
)

// Replicas that lack their oldest file wait for a leader to fill them, and the complete replica cannot lead without one of their votes.
func TestElectionNeedsReplicasWithoutTheirOldestFile(t *testing.T) {
	for name, started := range map[string]int{"two lack it": 3, "one lacks it and one is down": 2} {
		runInVirtualTime(t, name, func(t *testing.T) {
			d, f, _ := filledCluster(t, 50, 1000)
			for i, n := range d.nodes {
				oldest := n.g.Log().Segments()[0].File
				closeHost(t, n.h)
				if i == 0 {
					continue
				}
				if err := n.fs.Remove(oldest); err != nil {
					t.Fatal(err)
				}
			}
			// A replica has no vote while it is filled. With another one down, a leader that loses its quorum then is not elected again.
			// So the election timeout must be longer than any pause of the machine, as it is in production.
			tune := d.tune
			d.tune = func(cfg *Config) { tune(cfg); cfg.ElectionTicks = int(time.Second / cfg.Tick) }
			up := d.nodes[:started]
			for _, n := range up {
				d.boot(n)
			}
			for _, n := range up {
				waitFor(t, "the complete log", func() bool {
					log := n.g.Log()
					return !n.g.Damaged() && log.FirstOffset() == 0 && log.NextOffset() == f.next
				})
				readAll(t, n, f.next)
			}
		})
	}
}

// Nodes 1 and 2 miss their demotions, so to the emptied node 3 they are a healthy quorum. Node 4 has the longest log and needs the vote of
// node 3, but lacks its oldest file.
func TestStandInWinsAfterMissedDemotions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var assignment membership.Assignment
		d := newDoubtCluster(t, 4, func(gc *GroupConfig) {
			withData(16<<10, 1000)(gc)
			gc.Voters = []uint64{1, 2, 3}
			gc.Assignment = assignment
		})
		f := &filler{t: t, c: d.cluster}
		all := slices.Clone(d.nodes)
		moveTo := func(voters ...uint64) {
			assignment = membership.Assignment{Epoch: assignment.Epoch + 1, Voters: voters, Replicas: []uint64{1, 2, 3, 4}}
			for _, n := range d.nodes {
				err := n.g.Mover().Assign(assignment)
				if err != nil {
					t.Fatal(err)
				}
			}
			waitFor(t, "the move", func() bool { return all[3].g.Mover().Members().Reached(assignment.Epoch) })
		}
		f.send(50, 1000)
		moveTo(1, 2, 3, 4)
		for i, demoted := range all[:2] {
			d.waitEqual(upTo(f.next))
			d.kill(demoted)
			d.nodes = d.others(demoted)
			moveTo([]uint64{2, 3, 4}[i:]...)
		}
		f.send(5, 1000)
		d.waitEqual(upTo(f.next))

		emptied, longest := all[2], all[3]
		oldest := longest.g.Log().Segments()[0].File
		d.kill(emptied)
		emptied.fs = vfs.NewMem(3)
		closeHost(t, longest.h)
		err := longest.fs.Remove(oldest)
		if err != nil {
			t.Fatal(err)
		}
		d.nodes = all
		d.boot(longest)
		if !longest.g.Damaged() {
			t.Fatal("it has not missed the file")
		}
		for _, n := range all[:3] {
			d.boot(n)
		}
		waitFor(t, "the election of the longest log", func() bool { return emptied.g.Status().Leader == longest.id })
	})
}

// The table of node 3 might name a voter that the others do not know, so its report alone does not end the election.
func TestRecoveryElectionWaitsForEveryTable(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var exchanged atomic.Bool
		d := newDoubtCluster(t, 3, func(gc *GroupConfig) {
			gc.KnowsTableOf = func(node uint64) bool { return node != 3 || exchanged.Load() }
		})
		f := &filler{t: t, c: d.cluster}
		f.send(5, 10)
		d.waitEqual(upTo(f.next))
		for _, n := range d.nodes {
			d.powerOff(n, 0)
		}
		for _, n := range d.nodes {
			d.boot(n)
		}
		d.waitCensus(d.nodes[0], 10)
		if len(d.suspects()) != 3 || d.nodes[0].g.Status().Leader != 0 {
			t.Fatal("the election has not waited for the table")
		}
		exchanged.Store(true)
		d.leader()
	})
}
