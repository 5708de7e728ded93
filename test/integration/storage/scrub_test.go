package storage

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
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// scrubNow runs a pass on all nodes, and returns the sums of their results.
func scrubNow(f *fleet.Fleet, c *client.Client) (repaired, damaged uint64) {
	f.T.Helper()
	nodes, err := c.StartScrub(f.T.Context(), client.ScrubOptions{})
	f.Await("the end of the scrub", func() bool {
		if err != nil {
			f.T.Fatal(err)
		}
		nodes, err = c.ScrubStatus(f.T.Context(), "")
		return err == nil && !slices.ContainsFunc(nodes, func(n wire.NodeScrub) bool { return n.Running })
	})
	for _, n := range nodes {
		repaired, damaged = repaired+n.Repaired, damaged+n.DamagedSegments
	}
	return repaired, damaged
}

// remember returns a function that reports whether a file still begins with its present content.
func remember(f *fleet.Fleet, i int, name string) (intact func() bool) {
	before := f.ReadFile(i, name)
	return func() bool {
		now, _ := vfs.ReadFile(f.Disks[i], name, 64<<20)
		return bytes.HasPrefix(now, before)
	}
}

func (a *archive) segmentFindings() (text string) {
	info, err := a.c.ClusterInfo(a.T.Context(), wire.GetClusterInfo{Health: true})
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
			a.Start(i, fleet.Founder(i, 3), func(c *server.Config) { c.Scrub.Interval = 5 * time.Second })
		}
		a.Settle()
		a.configure("")
		a.write(3)
		a.Await("the last segment", func() bool { return len(a.Glob(2, fleet.SegmentPattern)) == 4 })
		logs, meta := a.Glob(2, fleet.SegmentPattern), a.Only(2, "metadata/*/*.log")
		index := strings.TrimSuffix(logs[2], ".log") + ".index"
		intact := []func() bool{remember(a.Fleet, 2, logs[0]), remember(a.Fleet, 2, logs[1]), remember(a.Fleet, 2, meta)}
		a.FlipBits(2, logs[0], 500_000, 1)
		a.must(a.Disks[2].Remove(logs[1]))
		a.FlipBits(2, index, 3, 1)
		a.Disks[2].BreakSector(meta, 100)
		a.Await("the repairs", func() bool { return !slices.ContainsFunc(intact, func(is func() bool) bool { return !is() }) })
		if repaired, damaged := scrubNow(a.Fleet, a.c); repaired != 4 || damaged != 0 || a.ReadFile(2, index)[3] != 0 {
			t.Errorf("%d repairs and %d damaged segments, want 4 and 0, and an intact index", repaired, damaged)
		}
	})
}

// A consumer may get all its metadata from that node.
func TestFencedReplicaNamesItsSuccessor(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		var broken atomic.Bool
		for i := 1; i <= 3; i++ {
			a.Fault = func(op vfs.Op) error {
				if i == 2 && broken.Load() && op.Kind == vfs.OpWrite && strings.Contains(op.Name, "/partitions/") {
					return syscall.EIO
				}
				return nil
			}
			a.Start(i, fleet.Founder(i, 3))
		}
		a.Settle()
		a.configure("")
		a.write(1)
		id := a.placed().Group()
		a.Await("the transfer", func() bool {
			leader, _ := a.Running[1].Router.TransferLeadership(t.Context(), id, 2)
			return leader.Leader == 2
		})
		broken.Store(true)
		a.write(1)
		a.Await("the new leader", func() bool {
			leader := a.Running[2].Router.Leader(id)
			return a.replica(2).Err() != nil && leader.Leader != 0 && leader == a.Running[1].Router.Leader(id)
		})
	})
}

func TestSuspendedReplicaUsesTheLeader(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "", 1, 2, 3)
		a.write(3)
		a.Await("three segments", func() bool { return len(a.replica(2).Log().Segments()) >= 3 })
		bad := a.replica(2).Log().Segments()[1].File
		a.Stop(2)
		a.Fault = func(op vfs.Op) error {
			if op.Name == bad && (op.Kind == vfs.OpRead || op.Kind == vfs.OpWrite) {
				return syscall.EIO
			}
			return nil
		}
		start(2)
		a.Await("the leader", func() bool { return a.replica(2) != nil && a.Running[2].Router.Leader(a.placed().Group()).Leader != 0 })
		a.c = a.Connect(2, client.WithRouting(false))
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
			a.Start(i, fleet.Founder(i, 3), func(c *server.Config) { c.Cluster.MoveRate = 1 << 20 })
		}
		a.Settle()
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
		a.Await("the verification", func() bool { return verifies(from) || verifies(to) })
		a.Kill(to)
		a.write(1)
	})
}

func TestScrubRetriesWhenAPeerReturns(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.startFounders()
		a.configure("")
		a.write(1)
		for i := range a.Running {
			a.expectFrom(i, 0)
		}
		a.Stop(3)
		file := a.Glob(1, fleet.SegmentPattern)[0]
		a.FlipBits(1, file, 500_000, 1)
		a.FlipBits(2, file, 500_000, 1)
		if _, damaged := scrubNow(a.Fleet, a.c); damaged != 2 || !strings.Contains(a.segmentFindings(), "being retried") {
			t.Fatalf("%d damaged segments, findings %q", damaged, a.segmentFindings())
		}
		a.Start(3, fleet.Founder(3, 3))
		a.Await("the repairs", func() bool { return len(a.Running[1].Host.Damage())+len(a.Running[2].Host.Damage()) == 0 })
	})
}

// Damage without a copy would not keep a move from deleting the other replica.
func TestReplicaThatCannotOpenItsFilesMayHaveACopy(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		var broken atomic.Bool
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(1)
		file, other := a.replica(2).Log().Segments()[0].File, a.replica(3).Log().Segments()[0].File
		a.Stop(3)
		a.Fault = func(op vfs.Op) error {
			if broken.Load() && op.Kind == vfs.OpOpen && op.Name == other {
				return syscall.EMFILE
			}
			return nil
		}
		expectRetry := func(peer string) {
			host := a.Running[2].Host
			host.Scrub(t.Context(), a.placed().Group(), file, func(int) error { return nil })
			if damage := host.Damage(); len(damage) != 1 || damage[0].NoCopy {
				t.Errorf("the other replica is %s: %+v", peer, damage)
			}
		}
		start(3)
		a.Await("the replica", func() bool { return a.replica(3) != nil && a.replica(3).Status().Leader != 0 })
		broken.Store(true)
		a.FlipBits(2, file, 500_000, 1)
		expectRetry("running")
		a.Stop(3)
		start(3)
		a.Await("the node", func() bool { return a.Running[2].Mesh.Node(3).Responds() })
		expectRetry("not running")
	})
}

func TestDamageWithoutACopyIsReportedUntilItIsDeleted(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1, fleet.Standalone)
		a.configure("")
		a.write(2)
		a.FlipBits(1, a.Glob(1, fleet.SegmentPattern)[1], 500_000, 1)
		if _, damaged := scrubNow(a.Fleet, a.c); damaged != 1 {
			t.Fatalf("%d damaged segments", damaged)
		}
		a.Stop(1)
		a.Start(1, fleet.Standalone)
		a.Await("the finding", func() bool { return strings.Contains(a.segmentFindings(), "offsets 1 to 1, and has no intact copy") })
		a.must(a.c.PurgeTopic(t.Context(), metadata.KafkaStream, "archive"))
		a.Await("the end of the finding", func() bool { return a.segmentFindings() == "" })
	})
}

// Without the scrub, the node would not start after its next crash.
func TestOnlyCopyOfTheMetadataIsReplacedByACheckpoint(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1, fleet.Standalone)
		a.configure("")
		a.write(1)
		file := a.Only(1, "metadata/*/*.log")
		a.FlipBits(1, file, int64(bytes.Index(a.ReadFile(1, file), []byte("archive"))), 1)
		scrubNow(a.Fleet, a.c)
		a.Await("the deletion of the segment", func() bool { return !slices.Contains(a.Glob(1, "metadata/*/*.log"), file) })
		if found := a.segmentFindings(); found != "" {
			t.Error(found)
		}
		a.Kill(1)
		a.Start(1, fleet.Standalone)
		a.expectFrom(1, 0)
	})
}

func TestOnlyReplicaIsRepairedFromObjects(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1, fleet.Standalone)
		a.configure("remote.storage.enable=true")
		a.write(3)
		a.awaitTiers(0, 0, 3, "")
		a.Stop(1)
		logs := a.Glob(1, fleet.SegmentPattern)
		a.must(vfs.ReplaceFile(a.Disks[1], logs[1], a.ReadFile(1, logs[1])[:500_000]))
		a.FlipBits(1, logs[2], 500_000, 1)
		a.Start(1, fleet.Standalone)
		a.expectFrom(1, 0)

		intact := remember(a.Fleet, 1, logs[0])
		a.FlipBits(1, logs[0], 500_000, 1)
		if _, damaged := scrubNow(a.Fleet, a.c); damaged != 0 || !intact() {
			t.Errorf("the scrub has not repaired the segment, and reports %d damaged ones", damaged)
		}
	})
}

// lowerFactorBesideCorruption corrupts one of two different messages on each of three nodes, in the active segments.
func lowerFactorBesideCorruption(f *fleet.Fleet) {
	f.Grow(3)
	f.Send(1, "even")
	f.Send(1, "uneven")
	for i := range f.Running {
		for _, file := range f.Glob(i, fleet.SegmentPattern) {
			f.Await("the messages", func() bool { return bytes.Contains(f.ReadFile(i, file), []byte("uneven")) })
			f.FlipBits(i, file, int64(bytes.Index(f.ReadFile(i, file), []byte([]string{"even", "uneven"}[i%2]))), 1)
		}
	}
	options := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
	if err := f.Connect(1).UpdateTopic(f.T.Context(), "s", "t", "t", options); err != nil {
		f.T.Fatal(err)
	}
}

func TestShrinkKeepsAllCopiesUntilTheSurvivorIsIntact(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		var repairsFail atomic.Bool
		repairsFail.Store(true)
		f.Fault = func(op vfs.Op) error {
			if repairsFail.Load() && op.Kind == vfs.OpCreate && strings.Contains(op.Name, "repair") {
				return syscall.EIO
			}
			return nil
		}
		lowerFactorBesideCorruption(f)
		copies := func() int {
			return len(f.Glob(1, fleet.SegmentPattern)) + len(f.Glob(2, fleet.SegmentPattern)) + len(f.Glob(3, fleet.SegmentPattern))
		}
		f.Await("a blocked move", func() bool {
			if copies() != 3*fleet.JoinPartitions {
				t.Fatal("a copy was deleted before the repair")
			}
			for _, m := range f.Running[1].Admin.Placement.CollectMoves(t.Context()) {
				if m.Step == "await repair" {
					return true
				}
			}
			return false
		})
		repairsFail.Store(false)
		f.Await("the lower factor", func() bool { return copies() == fleet.JoinPartitions })
		if _, damaged := scrubNow(f, f.Connect(1)); damaged != 0 {
			t.Errorf("%d of the remaining segments are corrupt", damaged)
		}
		f.Expect(1, "a", "even", "uneven")
	})
}

func TestOnlyReplicaWithACorruptHeaderSurvivesAMove(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]int64{"segment header": 20, "record header": 64 + 20} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, func(t *testing.T, a *archive) {
				a.Start(1, fleet.First)
				a.configure("")
				a.write(2)
				free := a.Fill(2, "streams") // keeps the move from finishing
				a.Start(2, fleet.Joining(1))
				id := slices.Collect(a.Running[1].Catalog().Replicated())[0].Group()
				a.Await("the learner", func() bool { return !a.Running[1].Host.Group(id).Mover().Members().Sole() })
				a.Stop(1)
				a.FlipBits(1, a.Glob(1, fleet.SegmentPattern)[0], at, 1)
				a.Start(1, fleet.First)
				a.write(1)
				if free(); name == "segment header" {
					a.Settle()
					a.expectFrom(2, 0)
				}
			})
		})
	}
}
