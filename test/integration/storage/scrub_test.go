package server

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// scrubNow runs a pass on all nodes, and returns the sums of their results.
func scrubNow(f *fleet, c *client.Client) (repaired, damaged uint64) {
	f.t.Helper()
	nodes, err := c.StartScrub(f.t.Context(), client.ScrubOptions{})
	f.await("the end of the scrub", func() bool {
		if err != nil {
			f.t.Fatal(err)
		}
		nodes, err = c.ScrubStatus(f.t.Context(), "")
		return err == nil && !slices.ContainsFunc(nodes, func(n wire.NodeScrub) bool { return n.Running })
	})
	for _, n := range nodes {
		repaired, damaged = repaired+n.Repaired, damaged+n.DamagedSegments
	}
	return repaired, damaged
}

// remember returns a function that reports whether a file still begins with its present content.
func remember(f *fleet, i int, name string) (intact func() bool) {
	before := f.readFile(i, name)
	return func() bool {
		now, _ := vfs.ReadFile(f.disks[i], name, 64<<20)
		return bytes.HasPrefix(now, before)
	}
}

func (a *archive) segmentFindings() (text string) {
	info, err := a.c.ClusterInfo(a.t.Context(), wire.GetClusterInfo{Health: true})
	a.must(err)
	for _, f := range info.Health.Findings {
		if strings.Contains(f.Problem, "segment") {
			text += fmt.Sprintln(f.Partition, f.Problem)
		}
	}
	return text
}

func TestScheduledScrubRepairsFromPeers(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		for i := 1; i <= 3; i++ {
			a.start(i, founder(i, 3), func(c *Config) { c.Scrub.Interval = 5 * time.Second })
		}
		a.settle()
		a.configure("")
		a.write(3)
		a.await("the last segment", func() bool { return len(a.glob(2, segmentPattern)) == 4 })
		logs, meta := a.glob(2, segmentPattern), a.only(2, "metadata/*/*.log")
		index := strings.TrimSuffix(logs[2], ".log") + ".index"
		intact := []func() bool{remember(a.fleet, 2, logs[0]), remember(a.fleet, 2, logs[1]), remember(a.fleet, 2, meta)}
		a.flipBits(2, logs[0], 500_000, 1)
		a.must(a.disks[2].Remove(logs[1]))
		a.flipBits(2, index, 3, 1)
		a.disks[2].BreakSector(meta, 100)
		a.await("the repairs", func() bool { return !slices.ContainsFunc(intact, func(is func() bool) bool { return !is() }) })
		if repaired, damaged := scrubNow(a.fleet, a.c); repaired != 4 || damaged != 0 || a.readFile(2, index)[3] != 0 {
			t.Errorf("%d repairs and %d damaged segments, want 4 and 0, and an intact index", repaired, damaged)
		}
	})
}

// A consumer may get all its metadata from that node.
func TestFencedReplicaNamesItsSuccessor(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		var broken atomic.Bool
		for i := 1; i <= 3; i++ {
			a.fault = func(op vfs.Op) error {
				if i == 2 && broken.Load() && op.Kind == vfs.OpWrite && strings.Contains(op.Name, "/partitions/") {
					return syscall.EIO
				}
				return nil
			}
			a.start(i, founder(i, 3))
		}
		a.settle()
		a.configure("")
		a.write(1)
		id := a.placed().Group()
		a.await("the transfer", func() bool {
			leader, _ := a.running[1].Router.TransferLeadership(t.Context(), id, 2)
			return leader.Leader == 2
		})
		broken.Store(true)
		a.write(1)
		a.await("the new leader", func() bool {
			leader := a.running[2].Router.Leader(id)
			return a.replica(2).Err() != nil && leader.Leader != 0 && leader == a.running[1].Router.Leader(id)
		})
	})
}

func TestSuspendedReplicaUsesTheLeader(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "", 1, 2, 3)
		a.write(3)
		a.await("three segments", func() bool { return len(a.replica(2).Log().Segments()) >= 3 })
		bad := a.replica(2).Log().Segments()[1].File
		a.stop(2)
		a.fault = func(op vfs.Op) error {
			if op.Name == bad && (op.Kind == vfs.OpRead || op.Kind == vfs.OpWrite) {
				return syscall.EIO
			}
			return nil
		}
		start(2)
		a.await("the leader", func() bool { return a.replica(2) != nil && a.running[2].Router.Leader(a.placed().Group()).Leader != 0 })
		a.c = a.connect(2, client.WithRouting(false))
		a.write(1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for m, err := range a.c.Consumer(metadata.KafkaStream, "archive", "").Messages(ctx) {
			if a.must(err); m.Offset == a.sent-1 {
				break
			}
		}
		if g := a.replica(2); ctx.Err() != nil || g.Err() != nil || g.Status().Leader != 0 {
			t.Errorf("consumer: %v; want a suspended replica, got %+v", ctx.Err(), g.Status())
		}
	})
}

// While it has one voter, a partition does not depend on the destination of its move.
func TestDestinationFailsDuringTheVerification(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		for i := 1; i <= 3; i++ {
			a.start(i, founder(i, 3), func(c *Config) { c.Cluster.MoveRate = 1 << 20 })
		}
		a.settle()
		a.configure("")
		one := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
		a.must(a.c.UpdateTopic(t.Context(), metadata.KafkaStream, "archive", "archive", one))
		a.awaitFactor(1)
		a.write(8)
		from := int(a.placed().Members[0]) + 1
		to := 2
		if from == 2 {
			to = 3
		}
		a.must(a.c.MoveReplica(t.Context(), metadata.KafkaStream, "archive", 0, fmt.Sprint("n", from), fmt.Sprint("n", to)))
		verifies := func(i int) bool {
			return a.replica(i) != nil && a.replica(i).Mover().Status().Step.Action == membership.Verify
		}
		a.await("the verification", func() bool { return verifies(from) || verifies(to) })
		a.kill(to)
		a.write(1)
	})
}

func TestScrubRetriesWhenAPeerReturns(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.startFounders()
		a.configure("")
		a.write(1)
		for i := range a.running {
			a.expectFrom(i, 0)
		}
		a.stop(3)
		file := a.glob(1, segmentPattern)[0]
		a.flipBits(1, file, 500_000, 1)
		a.flipBits(2, file, 500_000, 1)
		if _, damaged := scrubNow(a.fleet, a.c); damaged != 2 || !strings.Contains(a.segmentFindings(), "being retried") {
			t.Fatalf("%d damaged segments, findings %q", damaged, a.segmentFindings())
		}
		a.start(3, founder(3, 3))
		a.await("the repairs", func() bool { return len(a.running[1].Host.Damage())+len(a.running[2].Host.Damage()) == 0 })
	})
}

// Damage without a copy would not keep a move from deleting the other replica.
func TestReplicaThatCannotOpenItsFilesMayHaveACopy(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		var broken atomic.Bool
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(1)
		file, other := a.replica(2).Log().Segments()[0].File, a.replica(3).Log().Segments()[0].File
		a.stop(3)
		a.fault = func(op vfs.Op) error {
			if broken.Load() && op.Kind == vfs.OpOpen && op.Name == other {
				return syscall.EMFILE
			}
			return nil
		}
		expectRetry := func(peer string) {
			host := a.running[2].Host
			host.Scrub(t.Context(), a.placed().Group(), file, func(int) error { return nil })
			if damage := host.Damage(); len(damage) != 1 || damage[0].NoCopy {
				t.Errorf("the other replica is %s: %+v", peer, damage)
			}
		}
		start(3)
		a.await("the replica", func() bool { return a.replica(3) != nil && a.replica(3).Status().Leader != 0 })
		broken.Store(true)
		a.flipBits(2, file, 500_000, 1)
		expectRetry("running")
		a.stop(3)
		start(3)
		a.await("the node", func() bool { return a.running[2].Mesh.Node(3).Responds() })
		expectRetry("not running")
	})
}

func TestDamageWithoutACopyIsReportedUntilItIsDeleted(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.start(1, standalone)
		a.configure("")
		a.write(2)
		a.flipBits(1, a.glob(1, segmentPattern)[1], 500_000, 1)
		if _, damaged := scrubNow(a.fleet, a.c); damaged != 1 {
			t.Fatalf("%d damaged segments", damaged)
		}
		a.stop(1)
		a.start(1, standalone)
		a.await("the finding", func() bool { return strings.Contains(a.segmentFindings(), "offsets 1 to 1, and has no intact copy") })
		a.must(a.c.PurgeTopic(t.Context(), metadata.KafkaStream, "archive"))
		a.await("the end of the finding", func() bool { return a.segmentFindings() == "" })
	})
}

// Without the scrub, the node would not start after its next crash.
func TestOnlyCopyOfTheMetadataIsReplacedByACheckpoint(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.start(1, standalone)
		a.configure("")
		a.write(1)
		file := a.only(1, "metadata/*/*.log")
		a.flipBits(1, file, int64(bytes.Index(a.readFile(1, file), []byte("archive"))), 1)
		scrubNow(a.fleet, a.c)
		a.await("the deletion of the segment", func() bool { return !slices.Contains(a.glob(1, "metadata/*/*.log"), file) })
		if found := a.segmentFindings(); found != "" {
			t.Error(found)
		}
		a.kill(1)
		a.start(1, standalone)
		a.expectFrom(1, 0)
	})
}

func TestOnlyReplicaIsRepairedFromObjects(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.start(1, standalone)
		a.configure("remote.storage.enable=true")
		a.write(3)
		a.awaitTiers(0, 0, 3, "")
		a.stop(1)
		logs := a.glob(1, segmentPattern)
		a.must(vfs.ReplaceFile(a.disks[1], logs[1], a.readFile(1, logs[1])[:500_000]))
		a.flipBits(1, logs[2], 500_000, 1)
		a.start(1, standalone)
		a.expectFrom(1, 0)

		intact := remember(a.fleet, 1, logs[0])
		a.flipBits(1, logs[0], 500_000, 1)
		if _, damaged := scrubNow(a.fleet, a.c); damaged != 0 || !intact() {
			t.Errorf("the scrub has not repaired the segment, and reports %d damaged ones", damaged)
		}
	})
}

// lowerFactorBesideCorruption corrupts one of two different messages on each of three nodes, in the active segments.
func lowerFactorBesideCorruption(f *fleet) {
	f.grow(3)
	f.send(1, "even")
	f.send(1, "uneven")
	for i := range f.running {
		for _, file := range f.glob(i, segmentPattern) {
			f.await("the messages", func() bool { return bytes.Contains(f.readFile(i, file), []byte("uneven")) })
			f.flipBits(i, file, int64(bytes.Index(f.readFile(i, file), []byte([]string{"even", "uneven"}[i%2]))), 1)
		}
	}
	options := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
	if err := f.connect(1).UpdateTopic(f.t.Context(), "s", "t", "t", options); err != nil {
		f.t.Fatal(err)
	}
}

func TestShrinkKeepsAllCopiesUntilTheSurvivorIsIntact(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		var repairsFail atomic.Bool
		repairsFail.Store(true)
		f.fault = func(op vfs.Op) error {
			if repairsFail.Load() && op.Kind == vfs.OpCreate && strings.Contains(op.Name, "repair") {
				return syscall.EIO
			}
			return nil
		}
		lowerFactorBesideCorruption(f)
		copies := func() int {
			return len(f.glob(1, segmentPattern)) + len(f.glob(2, segmentPattern)) + len(f.glob(3, segmentPattern))
		}
		f.await("a blocked move", func() bool {
			if copies() != 3*joinPartitions {
				t.Fatal("a copy was deleted before the repair")
			}
			for _, m := range f.running[1].Admin.CollectMoves(t.Context()) {
				if m.Step == "await repair" {
					return true
				}
			}
			return false
		})
		repairsFail.Store(false)
		f.await("the lower factor", func() bool { return copies() == joinPartitions })
		if _, damaged := scrubNow(f, f.connect(1)); damaged != 0 {
			t.Errorf("%d of the remaining segments are corrupt", damaged)
		}
		f.expect(1, "a", "even", "uneven")
	})
}

func TestOnlyReplicaWithACorruptHeaderSurvivesAMove(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]int64{"segment header": 20, "record header": 64 + 20} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, func(t *testing.T, a *archive) {
				a.start(1, first)
				a.configure("")
				a.write(2)
				free := a.fill(2, "streams") // keeps the move from finishing
				a.start(2, joining(1))
				id := slices.Collect(a.running[1].Catalog().Replicated())[0].Group()
				a.await("the learner", func() bool { return !a.running[1].Host.Group(id).Mover().Members().Sole() })
				a.stop(1)
				a.flipBits(1, a.glob(1, segmentPattern)[0], at, 1)
				a.start(1, first)
				a.write(1)
				if free(); name == "segment header" {
					a.settle()
					a.expectFrom(2, 0)
				}
			})
		})
	}
}
