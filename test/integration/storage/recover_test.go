package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// resumed is the first offset after the recovery of a short log whose end is unknown.
const resumed = 1_000_000_000

func (a *archive) placed() metadata.Partition {
	return a.Running[1].Catalog().KafkaTopic("archive").Partitions[0]
}

// foundWithReplicasOn starts a cluster whose topic is on some nodes other than n1.
func (a *archive) foundWithReplicasOn(size int, configs string, nodes ...uint8) (start func(int)) {
	start = func(i int) { a.Start(i, fleet.Founder(i, size), fleet.WithKafka) }
	for i := 1; i <= size; i++ {
		start(i)
	}
	a.Settle()
	a.configure(configs)
	factor := wire.Options{}.Set("replication_factor", wire.Uint32Value(uint32(len(nodes))))
	a.must(a.c.UpdateTopic(a.T.Context(), metadata.KafkaStream, "archive", "archive", factor))
	for _, to := range nodes {
		a.awaitFactor(len(nodes))
		if members := a.placed().Members; !slices.Contains(members, to-1) {
			from := members[slices.IndexFunc(members, func(id uint8) bool { return !slices.Contains(nodes, id+1) })] + 1
			a.must(a.c.MoveReplica(a.T.Context(), metadata.KafkaStream, "archive", 0, fmt.Sprint("n", from), fmt.Sprint("n", to)))
		}
	}
	a.awaitFactor(len(nodes))
	return start
}

func (a *archive) awaitFactor(n int) {
	a.T.Helper()
	a.Await("the replicas", func() bool { return !a.placed().Moving() && len(a.placed().Members) == n })
}

func (a *archive) tryRecover(o client.RecoverOptions) (*wire.PartitionRecovery, error) {
	return a.Connect(1).RecoverPartition(a.T.Context(), metadata.KafkaStream, "archive", 0, o)
}

func (a *archive) wantRefusal(err error, text string) {
	if a.T.Helper(); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), text) {
		a.T.Fatalf("got %v, want a refusal with %q", err, text)
	}
}

func (a *archive) wantNoDiscard(text string) {
	a.T.Helper()
	a.wantRefusal(a.Connect(1).DiscardPartition(a.T.Context(), metadata.KafkaStream, "archive", 0), text)
}

// recoverAndSend checks the report of a recovery, and sends one more message.
func (a *archive) recoverAndSend(o client.RecoverOptions, source string, next, resumeAt uint64, lost ...wire.LostOffsets) {
	a.T.Helper()
	r, err := a.tryRecover(o)
	a.must(err)
	chosen := func(c wire.PartitionCopy) bool {
		return c.Source == source && c.Next == next && reflect.DeepEqual(c.Lost, lost)
	}
	if r.Source != source || r.ResumeAt != resumeAt || source != "" && !slices.ContainsFunc(r.Copies, chosen) {
		a.T.Fatalf("the report: %+v", r)
	}
	a.c, a.sent = a.Connect(1), resumeAt
	a.write(1)
}

func (a *archive) expectOffsets(i int, from uint64, want ...uint64) {
	a.T.Helper()
	c := a.Connect(i, client.WithRouting(false))
	var got []uint64
	for before := -1; len(got) > before; {
		before = len(got)
		polled, err := c.Poll(a.T.Context(), client.PollRequest{
			Stream: metadata.KafkaStream, Topic: "archive", Strategy: wire.FromOffset(from), Count: 10,
		})
		a.must(err)
		for m := range polled.Messages() {
			if got, from = append(got, m.Offset), m.Offset+1; !bytes.Equal(m.Payload, archived(m.Offset)) {
				a.T.Errorf("offset %d has another message", m.Offset)
			}
		}
	}
	if !slices.Equal(got, want) {
		a.T.Fatalf("n%d returns the offsets %d, want %d", i, got, want)
	}
}

// The two replicas that return were a quorum, and have a longer log.
func TestRecoverFromALaggingReplica(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(5, "", 2, 3, 4)
		a.write(2)
		a.expectOffsets(2, 0, 0, 1)
		_, err := a.tryRecover(client.RecoverOptions{Force: true})
		a.wantRefusal(err, "has a leader")
		a.Stop(2)
		a.write(1)
		consumer := a.KafkaClient(1, kgo.ConsumeTopics("archive"))
		defer consumer.Close()
		for read := 0; read < 3; {
			read += consumer.PollFetches(t.Context()).NumRecords()
		}
		longer := a.Glob(3, fleet.SegmentPattern)
		a.Kill(3)
		a.Kill(4)
		start(2)
		a.AwaitFailureDetection()

		a.wantNoDiscard("node n2 still has offsets 0 to 1")
		_, err = a.tryRecover(client.RecoverOptions{})
		a.wantRefusal(err, "node n3 may have a better copy")
		_, err = a.tryRecover(client.RecoverOptions{Force: true, MinKept: 3})
		a.wantRefusal(err, "only 2 offsets")
		_, err = a.tryRecover(client.RecoverOptions{Force: true, ResumeAt: 1})
		a.wantRefusal(err, "must be between 2")
		a.recoverAndSend(client.RecoverOptions{Force: true}, "n2", 2, resumed)
		a.expectOffsets(1, 3, resumed) // a consumer that had read the lost message
		if loss, ok := errors.AsType[*kgo.ErrDataLoss](consumer.PollFetches(t.Context()).Err()); !ok || loss.ResetTo != 2 {
			t.Errorf("the Kafka consumer reports %v", loss)
		}
		if records := consumer.PollFetches(t.Context()).Records(); len(records) != 1 || records[0].Offset != resumed {
			t.Errorf("the Kafka consumer continues with %d records", len(records))
		}
		if topic, err := a.c.Topic(t.Context(), metadata.KafkaStream, "archive"); err != nil || topic.MessagesCount != 3 {
			t.Errorf("the statistics: %+v, %v", topic, err)
		}

		start(3)
		start(4)
		a.awaitFactor(3)
		a.AwaitReady()
		for i := range a.Running {
			a.expectOffsets(i, 0, 0, 1, resumed)
		}
		if kept := a.PartitionFiles(3, longer[2]); len(kept) != 1 {
			t.Errorf("the longer log was deleted: %v", a.Glob(3, fleet.SegmentPattern))
		}
		a.must(a.c.DeleteTopic(t.Context(), metadata.KafkaStream, "archive"))
		a.Await("the deletion of the longer log", func() bool { return len(a.Glob(3, fleet.SegmentPattern)) == 0 })
	})
}

func TestRecoverFromACorruptSurvivor(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(3)
		a.Stop(2)
		a.Wipe(3)
		a.FlipBits(2, a.Glob(2, fleet.SegmentPattern)[1], 5000, 1)
		start(2)
		start(3)
		time.Sleep(15 * time.Second) // the resynchronization reaches the corrupt batch
		a.wantNoDiscard("whippet partition recover")
		a.recoverAndSend(client.RecoverOptions{}, "n2", 3, 3, wire.LostOffsets{First: 1, Next: 2})
		a.awaitFactor(2)
		a.Wipe(2)
		start(2)
		a.AwaitReady()
		a.expectOffsets(2, 0, 0, 2, 3)
	})
}

func TestRecoverFromTheDestinationOfAMove(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		var source atomic.Value
		var copied atomic.Bool
		a.Fault = func(op vfs.Op) error { // the source cannot log the promotion
			if dir, ok := source.Load().(string); ok && strings.Contains(op.Name, "incoming-complete") {
				copied.Store(true)
			} else if ok && copied.Load() && op.Kind == vfs.OpWrite && strings.HasPrefix(op.Name, dir+"/") {
				return syscall.EIO
			}
			return nil
		}
		start := a.foundWithReplicasOn(3, "", 2)
		a.write(2)
		source.Store(path.Dir(a.Glob(2, fleet.SegmentPattern)[0]))
		a.must(a.c.MoveReplica(t.Context(), metadata.KafkaStream, "archive", 0, "n2", "n3"))
		a.Await("the failure", func() bool { return strings.Contains(a.Running[2].Condition(), "fenced") })
		a.Kill(2)
		delete(a.Disks, 2)
		start(2)
		time.Sleep(10 * time.Second) // the recovery election finds no voter with a log
		a.wantNoDiscard("node n3 still has offsets 0 to 1")
		a.recoverAndSend(client.RecoverOptions{}, "n3", 2, resumed)
		a.expectOffsets(1, 0, 0, 1, resumed)
	})
}

func TestRecoverFromObjects(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "remote.storage.enable=true local.retention.ms=1000", 2)
		a.write(2)
		a.awaitTiers(0, 2, 2, "")
		a.Wipe(2)
		a.AwaitFailureDetection()
		const refusal = "the object store still has offsets 0 to 1"
		a.wantRefusal(a.Connect(1).RemoveNode(t.Context(), wire.RemoveNode{Name: "n2", Dead: true, Discard: true}), refusal)
		start(2)
		a.Await("the failure", func() bool { return a.Running[2].Condition() == "1 fenced" })
		a.wantNoDiscard(refusal)
		a.recoverAndSend(client.RecoverOptions{}, wire.ObjectsSource, 2, resumed)
		a.awaitTiers(0, resumed+1, resumed+1, "")
		a.expectOffsets(1, 0, 0, 1, resumed)

		a.Wipe(2) // the first recovery must not repeat itself
		start(2)
		a.Await("the failure", func() bool { return a.Running[2].Condition() == "1 fenced" })
		a.recoverAndSend(client.RecoverOptions{}, wire.ObjectsSource, resumed+1, 2*resumed)
		a.expectOffsets(1, 0, 0, 1, resumed, 2*resumed)
	})
}

func TestRecoverTakesHolesFromObjects(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1, fleet.Standalone)
		a.configure("remote.storage.enable=true")
		a.write(4)
		a.awaitTiers(0, 0, 4, "")
		a.Stop(1)
		a.must(a.Disks[1].Remove(a.Glob(1, fleet.SegmentPattern)[1]))
		a.Start(1, fleet.Standalone)
		a.recoverAndSend(client.RecoverOptions{ResumeAt: 4}, "n1", 4, 4)
		a.expectOffsets(1, 0, 0, 1, 2, 3, 4)
	})
}

// loseUploadedSegment removes the segment with offset 2 of 4 from a standalone node, and returns the name of its object.
func (a *archive) loseUploadedSegment() (object string) {
	a.Start(1, fleet.Standalone)
	a.configure("remote.storage.enable=true")
	a.write(4)
	a.awaitTiers(0, 0, 4, "")
	a.Stop(1)
	a.must(a.Disks[1].Remove(a.Glob(1, fleet.SegmentPattern)[2]))
	a.Start(1, fleet.Standalone)
	return a.objects.Names("/data/")[2]
}

func (a *archive) failRequestsFor(object string, err error) {
	a.objects.SetFaults(simstore.Faults{Before: func(_ context.Context, _ simstore.Op, name string) error {
		if name == object {
			return err
		}
		return nil
	}})
}

func TestRecoveryReportsAHoleWhoseObjectIsLost(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.must(a.objects.Delete(t.Context(), []string{a.loseUploadedSegment()}))
		a.recoverAndSend(client.RecoverOptions{ResumeAt: 4}, "n1", 4, 4, wire.LostOffsets{First: 2, Next: 3})
		a.expectOffsets(1, 0, 0, 1, 3, 4)
	})
}

func TestRecoveryKeepsAnArchivedObject(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.failRequestsFor(a.loseUploadedSegment(), objstore.ErrArchived)
		a.recoverAndSend(client.RecoverOptions{ResumeAt: 4, Force: true}, "n1", 4, 4)
		a.objects.SetFaults(simstore.Faults{})
		a.expectOffsets(1, 0, 0, 1, 2, 3, 4)
	})
}

func TestRecoveryWaitsUntilAnObjectCanBeVerified(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		object := a.loseUploadedSegment()
		a.must(a.objects.Delete(t.Context(), []string{object}))
		a.failRequestsFor(object, errors.New("unavailable"))
		time.AfterFunc(5*time.Second, func() { a.objects.SetFaults(simstore.Faults{}) })
		a.recoverAndSend(client.RecoverOptions{ResumeAt: 4, Force: true}, "n1", 4, 4)
		a.expectOffsets(1, 0, 0, 1, 3, 4)
	})
}

// The stopped node has the message that is corrupt on the other.
func TestRecoveryWithALossWaitsForAnUnreachableCopy(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(2)
		a.Stop(3)
		a.FlipBits(2, a.Glob(2, fleet.SegmentPattern)[0], 5000, 1)
		a.AwaitFailureDetection()
		a.Await("the loss of the leader", func() bool { return a.replica(2).Status().Leader == 0 })
		_, err := a.tryRecover(client.RecoverOptions{})
		a.wantRefusal(err, "n3 may have a better copy")
		start(3)
		a.expectFrom(3, 0)
	})
}

// The periodic sample is ten minutes away.
func TestTrimmedRecordsAreNotRecoveredFromObjects(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "remote.storage.enable=true local.retention.ms=1000", 2)
		a.write(2)
		a.awaitTiers(0, 2, 2, "")
		time.Sleep(30 * time.Second) // for the samples that the changes of the topic cause
		a.must(fleet.ErrorOf(a.c.DeleteRecords(t.Context(), "archive", 0, 1)))
		clusterIn(a.objects, a.Running[1]).awaitPoint(a.Fleet, func(p *tier.Point) bool {
			return p.PositionOf(a.placed().Group(), 0).Floor.Start == 1
		})
		a.Wipe(2)
		start(2)
		a.Await("the failure", func() bool { return a.Running[2].Condition() == "1 fenced" })
		a.recoverAndSend(client.RecoverOptions{}, wire.ObjectsSource, 2, resumed)
		a.expectOffsets(1, 0, 1, resumed)
	})
}

func TestRecoverOnAStandaloneNode(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		restart := func(damage func(segments []string)) {
			a.Stop(1)
			damage(a.Glob(1, fleet.SegmentPattern))
			a.Start(1, fleet.Standalone)
		}
		a.Start(1, fleet.Standalone)
		a.configure("")
		a.write(3)
		restart(func(segments []string) { a.FlipBits(1, segments[0], 5000, 1) }) // it still has a primary
		damaged := path.Dir(path.Dir(a.Glob(1, fleet.SegmentPattern)[0]))
		a.recoverAndSend(client.RecoverOptions{}, "n1", 3, 3, wire.LostOffsets{First: 0, Next: 1})
		a.expectOffsets(1, 0, 1, 2, 3)
		a.awaitFactor(1)
		a.must(a.Disks[1].RemoveAll(damaged))

		restart(func(segments []string) { a.must(a.Disks[1].Remove(segments[2])) }) // it cannot start
		a.recoverAndSend(client.RecoverOptions{ResumeAt: 4}, "n1", 4, 4, wire.LostOffsets{First: 2, Next: 3})
		a.expectOffsets(1, 0, 1, 3, 4)

		a.must(a.c.PurgeTopic(t.Context(), metadata.KafkaStream, "archive"))
		a.awaitFactor(1)
		restart(func([]string) { a.must(a.Disks[1].RemoveAll(path.Dir(damaged))) })
		_, err := a.tryRecover(client.RecoverOptions{})
		a.wantRefusal(err, "no copy is left")
		a.recoverAndSend(client.RecoverOptions{Force: true}, "", 0, resumed)

		a.Stop(1)
		a.Start(1, fleet.First)
		a.Start(2, fleet.Joining(1))
		a.awaitFactor(2)
		a.expectOffsets(2, 0, resumed)
	})
}

// A replica has quarantined its log, and has copied only the first segment again when its peer is lost.
func TestRecoverFromAQuarantinedLog(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		start := a.foundWithReplicasOn(3, "", 2, 3)
		a.write(3)
		a.Stop(2)
		a.Kill(3)
		disk, oldest := a.Disks[2], a.Glob(2, fleet.SegmentPattern)[0]
		copied, err := vfs.ReadFile(disk, oldest, 1<<30)
		a.must(err)
		a.must(snapshot.Dir{FS: disk, Path: path.Dir(path.Dir(oldest))}.Quarantine())
		a.must(disk.MkdirAll(path.Dir(oldest)))
		a.must(vfs.ReplaceFile(disk, oldest, copied))
		start(2)
		a.AwaitFailureDetection()
		a.recoverAndSend(client.RecoverOptions{Force: true}, "n2", 3, resumed)
		a.expectOffsets(1, 0, 0, 1, 2, resumed)
	})
}

func TestRecoverAfterAHalfFinishedRecovery(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		var failing, failed atomic.Bool
		a.Fault = func(op vfs.Op) error {
			if failing.Load() && op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, ".log") {
				failed.Store(true)
				return syscall.EIO
			}
			return nil
		}
		a.Start(1, fleet.Standalone)
		a.configure("")
		a.write(4)
		a.Stop(1)
		a.FlipBits(1, a.Glob(1, fleet.SegmentPattern)[2], 5000, 1) // the segments before it are moved
		a.Start(1, fleet.Standalone)
		failing.Store(true)
		_, err := a.tryRecover(client.RecoverOptions{})
		a.must(err)
		a.Await("the failure", failed.Load)
		_, err = a.tryRecover(client.RecoverOptions{})
		a.wantRefusal(err, "finish the previous recovery")
		failing.Store(false)
		_, err = a.tryRecover(client.RecoverOptions{})
		a.must(err)
		a.awaitFactor(1)
		a.expectOffsets(1, 0, 0, 1, 3)
	})
}

// corruptRecord restarts the standalone node with a flipped bit in the last selected record.
func (a *archive) corruptRecord(selected func(*segment.DumpRecord) bool) {
	a.Stop(1)
	dir := path.Dir(path.Dir(a.Glob(1, fleet.SegmentPattern)[0]))
	var current, file string
	var position int64
	a.must(segment.Dump(a.Disks[1], dir, func(item segment.DumpItem) error {
		if s, ok := item.(*segment.DumpSegment); ok {
			current = path.Join(dir, s.File)
		} else if r, ok := item.(*segment.DumpRecord); ok && r.DumpData != nil && selected(r) {
			file, position = current, r.Position
		}
		return nil
	}))
	a.FlipBits(1, file, position+200, 1)
	a.Start(1, fleet.Standalone, fleet.WithKafka)
}

// A Kafka consumer drops a producer's batches from the start of an abort until it sees the marker.
func TestRecoverWithoutAnAbortMarker(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1, fleet.Standalone, fleet.WithKafka)
		a.configure("")
		producer := a.KafkaClient(1, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			a.must(producer.BeginTransaction())
			a.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "archive", Value: []byte("v")}).FirstErr())
			a.must(producer.EndTransaction(t.Context(), end))
		}
		producer.Close()
		a.corruptRecord(func(r *segment.DumpRecord) bool { return r.Marker == "abort" })
		a.must(fleet.ErrorOf(a.tryRecover(client.RecoverOptions{})))
		consumer := a.KafkaClient(1, kgo.ConsumeTopics("archive"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		defer consumer.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if records := consumer.PollFetches(ctx).Records(); len(records) != 1 || records[0].Offset != 2 {
			t.Errorf("got %+v, want the committed record", records)
		}
	})
}

func TestRecoverWithoutACompactedRecord(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.Start(1, fleet.Standalone)
		a.configure("cleanup.policy=compact max.compaction.lag.ms=3000")
		a.write(2)
		a.awaitFiles(2)
		a.corruptRecord(func(r *segment.DumpRecord) bool { return r.Survivors != nil })
		a.recoverAndSend(client.RecoverOptions{ResumeAt: resumed}, "n1", 2, resumed, wire.LostOffsets{First: 0, Next: 2})
		a.expectOffsets(1, 0, resumed)
		a.write(1)
		time.Sleep(3 * time.Minute) // the next pass
		a.expectOffsets(1, 0, resumed+1)
	})
}

func TestRecoverACoordinator(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		commit := func(offset int64) {
			p := k.Producer("g")
			k.Want("offset", p.SendOffset(5, "g", offset), nil)
			k.Want("commit", p.Commit(5), nil)
			p.WantOffset("g", offset)
		}
		commit(1)
		id := metadata.CoordinatorOf("g")
		time.Sleep(time.Second) // the followers apply it
		f.StopAll()
		for i := range 3 { // only the checkpoints are left
			if err := f.Disks[i].RemoveAll(f.Only(i, fmt.Sprintf("coordinators/%d-*/0", id))); err != nil {
				t.Fatal(err)
			}
			n.Restart(i)
		}
		if _, err := f.Connect(0).RecoverPartition(t.Context(), "kafka", "__consumer_offsets", uint32(id), client.RecoverOptions{}); err != nil {
			t.Fatal(err)
		}
		f.Await("the replicas", func() bool { return len(f.Running[0].Catalog().Coordinators()[id].Members) == 3 })
		clear(k.Conns)
		p := k.Producer("g")
		p.WantOffset("g", 1)
		commit(2)
	})
}
