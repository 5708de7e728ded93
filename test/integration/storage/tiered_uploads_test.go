package storage

import (
	"bytes"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// archive is a topic with one partition, in which each message fills a segment.
type archive struct {
	*fleet.Fleet

	objects *simstore.Store
	c       *client.Client
	sent    uint64
}

func withArchive(t *testing.T, run func(*testing.T, *archive)) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		a := &archive{Fleet: f, objects: simstore.New()}
		f.Option = func(int) fleet.Option { return fleet.WithObjectStore(a.objects) }
		run(t, a)
	})
}

func (a *archive) must(err error) {
	a.T.Helper()
	if err != nil {
		a.T.Fatal(err)
	}
}

// configure takes "name=value name=value". The first call creates the topic.
func (a *archive) configure(configs string) {
	a.T.Helper()
	q := wire.ConfigureKafkaTopic{Name: "archive", Create: a.c == nil}
	if q.Create {
		a.c, configs = a.Connect(1), configs+" segment.bytes=1048576"
	}
	q.Configs = fleet.ParseChanges(configs)
	_, err := a.c.ConfigureKafkaTopic(a.T.Context(), q)
	a.must(err)
}

func (a *archive) expectPreview(configs string, deleted uint64) {
	a.T.Helper()
	q := wire.ConfigureKafkaTopic{Name: "archive", DryRun: true, Preview: &wire.Preview{}, Configs: fleet.ParseChanges(configs)}
	reply, err := a.c.ConfigureKafkaTopic(a.T.Context(), q)
	if a.must(err); reply.Deletion.Records != deleted {
		a.T.Errorf("the preview of %s is %+v, want %d records", configs, reply.Deletion, deleted)
	}
}

func archived(offset uint64) []byte { return bytes.Repeat([]byte{byte(offset)}, 1<<20) }

func (a *archive) trySend() error {
	m := client.Message{Payload: archived(a.sent), Headers: wire.KeyHeaders([]byte("k"), false)}
	_, err := a.c.Send(a.T.Context(), metadata.KafkaStream, "archive", wire.PartitionID(0), m)
	if err == nil {
		a.sent++
	}
	return err
}

func (a *archive) write(segments int) {
	a.T.Helper()
	for range segments {
		a.must(a.trySend())
	}
}

// awaitTiers waits for the three positions, and for an error that contains a text or, without one, for none.
func (a *archive) awaitTiers(start, localStart, uploadedEnd uint64, cause string) (p wire.TieredPartition) {
	a.T.Helper()
	defer func() {
		if a.T.Failed() {
			a.T.Logf("the last status: %+v", p)
		}
	}()
	a.Await(fmt.Sprint("the positions ", start, localStart, uploadedEnd, " ", cause), func() bool {
		if topic, err := a.c.TieredTopic(a.T.Context(), metadata.KafkaStream, "archive"); err == nil {
			p = topic.Partitions[0]
		}
		return p.Known && p.Start == start && p.LocalStart == localStart && p.UploadedEnd == uploadedEnd &&
			strings.Contains(p.Error, cause) && (cause != "" || p.Error == "")
	})
	return p
}

// awaitFiles waits until the oldest segment of every running node begins at an offset.
func (a *archive) awaitFiles(first uint64) {
	a.T.Helper()
	for i := range a.Running {
		a.Await(fmt.Sprintf("the log of n%d to begin at %d", i, first), func() bool {
			files := a.Glob(i, fleet.SegmentPattern)
			return len(files) > 0 && path.Base(files[0]) == fmt.Sprintf("%020d.log", first)
		})
	}
}

// expectFrom reads the topic from offset 0 through a node.
func (a *archive) expectFrom(i int, first uint64) {
	a.T.Helper()
	c := a.Connect(i, client.WithRouting(false))
	for from, want := uint64(0), first; want < a.sent; from, want = want+1, want+1 {
		polled, err := c.Poll(a.T.Context(), client.PollRequest{
			Stream: metadata.KafkaStream, Topic: "archive", Strategy: wire.FromOffset(from), Count: 1,
		})
		a.must(err)
		found := false
		for m := range polled.Messages() {
			found = m.Offset == want && bytes.Equal(m.Payload, archived(want))
		}
		if polled.Release(); !found {
			a.T.Fatalf("n%d does not return offset %d", i, want)
		}
	}
}

func TestLifeOfATieredPartition(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		for i := 1; i <= 3; i++ {
			a.Start(i, fleet.Founder(i, 3))
		}
		a.Settle()
		a.configure("")
		a.write(4)
		for i := range a.Running { // whichever leads has to repair a segment
			a.Await("the segments", func() bool { return len(a.Glob(i, fleet.SegmentPattern)) == 5 })
			a.FlipBits(i, a.Glob(i, fleet.SegmentPattern)[i], 5000, 1)
		}
		a.configure("remote.storage.enable=true")
		a.awaitTiers(0, 0, 4, "")

		names := a.objects.Names("/data/")
		a.objects.Restore(names[0], []byte("truncated"))
		a.objects.Lose(names[1])
		a.objects.Corrupt(names[2], len(a.objects.Content(names[2]))-20)
		a.objects.SetFaults(simstore.Faults{Down: true})
		a.configure("local.retention.bytes=2000000")
		a.write(2)
		if p := a.awaitTiers(0, 0, 4, simstore.ErrInjected.Error()); p.PendingBytes>>20 != 2 {
			t.Errorf("during the outage: %+v", p)
		}
		a.awaitFiles(0)
		a.objects.SetFaults(simstore.Faults{})
		if p := a.awaitTiers(0, 4, 6, ""); p.Objects != 6 || p.RemoteBytes>>20 != 6 || p.LocalBytes>>20 != 2 || p.PendingBytes != 0 {
			t.Errorf("after the outage: %+v", p)
		}
		a.awaitFiles(4)

		a.Wipe(3)
		a.Start(3, fleet.Founder(3, 3))
		a.Settle()
		a.awaitFiles(4)
		a.expectFrom(3, 0)

		a.must(a.c.DeleteSegments(t.Context(), metadata.KafkaStream, "archive", 0, 1))
		a.awaitTiers(1, 4, 6, "")
		a.expectPreview("retention.bytes=4000000", 1)
		a.configure("retention.bytes=4000000")
		a.awaitTiers(2, 4, 6, "")
		a.expectPreview("remote.storage.enable=false remote.log.delete.on.disable=true", 2)
		a.configure("remote.storage.enable=false remote.log.delete.on.disable=true")
		a.awaitTiers(4, 4, 4, "")
		a.expectFrom(2, 4)
		a.configure("remote.storage.enable=true")
		if a.awaitTiers(4, 4, 6, ""); len(a.objects.Names("/0-1/")) != 2 {
			t.Errorf("the next epoch has the objects %q", a.objects.Names("/0-1/"))
		}
	})
}

func TestUploadsAreLimitedAndTimeOut(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1, func(c *server.Config) { c.Tiered.UploadRate = 64 << 10 })
		a.configure("remote.storage.enable=true")
		a.objects.SetFaults(simstore.Faults{Hang: true})
		a.write(1)
		a.awaitTiers(0, 0, 0, "the object store does not respond")
		a.objects.SetFaults(simstore.Faults{})
		began := time.Now()
		if a.awaitTiers(0, 0, 1, ""); time.Since(began) < 15*time.Second || time.Since(began) > 18*time.Second {
			t.Errorf("1 MiB took %v at 64 KiB/s", time.Since(began))
		}

		a.configure("remote.log.copy.disable=true")
		a.write(1)
		time.Sleep(2 * time.Minute)
		a.awaitTiers(0, 0, 1, "")
		a.configure("remote.storage.enable=false remote.log.delete.on.disable=true remote.log.copy.disable=false cleanup.policy=compact")
		time.Sleep(time.Minute)
		a.expectFrom(1, 1)
		a.configure("remote.storage.enable=true cleanup.policy=delete")
		a.awaitTiers(0, 0, 0, "still has compacted messages")
	})
}

func TestCorrectedClockDelaysNoOffload(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		var skew atomic.Int64
		skew.Store(int64(-24 * time.Hour))
		a.Skew = map[int]func() time.Duration{1: func() time.Duration { return time.Duration(skew.Load()) }}
		a.Start(1)
		skew.Store(0)
		time.Sleep(time.Minute)
		a.configure("remote.storage.enable=true local.retention.ms=10000")
		a.write(1)
		began := time.Now()
		if a.awaitTiers(0, 1, 1, ""); time.Since(began) < 9*time.Second || time.Since(began) > 12*time.Second {
			t.Errorf("offloaded after %v", time.Since(began))
		}
	})
}

func TestUploadsFreeADiskThatAnOutageHasFilled(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.objects.SetFaults(simstore.Faults{Down: true})
		a.Disks[1].SetCapacity(a.Disks[1].Used() + 8<<20)
		a.Await("a full disk", func() bool { return a.trySend() != nil })
		a.objects.SetFaults(simstore.Faults{})
		if a.awaitTiers(0, a.sent, a.sent, ""); a.sent == 0 {
			t.Fatal("no message has fitted")
		}
		a.Await("free disk space", func() bool { return a.trySend() == nil })
	})
}

func TestSoleReplicaReadsLostFilesFromTheStore(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		loseOldest := func() {
			a.Stop(1)
			a.must(a.Disks[1].Remove(a.Glob(1, fleet.SegmentPattern)[0]))
			a.Start(1)
		}
		a.Start(1)
		a.configure("")
		a.write(2)
		loseOldest()
		a.configure("remote.storage.enable=true")
		a.awaitTiers(0, 0, 0, "delete the records before offset 1")
		_, err := a.c.DeleteRecords(t.Context(), "archive", 0, 1)
		a.must(err)
		a.awaitTiers(1, 1, 2, "")
		loseOldest()
		a.expectFrom(1, 1)

		a.objects.SetFaults(simstore.Faults{Down: true})
		a.write(2)
		loseOldest()
		a.objects.SetFaults(simstore.Faults{})
		a.awaitTiers(1, 2, 2, "delete the records before offset 3")
		_, err = a.c.DeleteRecords(t.Context(), "archive", 0, 3)
		a.must(err)
		a.awaitTiers(3, 3, 4, "")
	})
}

func TestKeyThatOnlyObjectsNeed(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		older, _ := fleet.EncryptionKey(1)
		newer, _ := fleet.EncryptionKey(2)
		keys := func(keys ...string) func(*server.Config) {
			return func(c *server.Config) {
				c.Crypt.Enabled, c.Crypt.Key, c.Cluster.ReplicationFactor, c.Cluster.AutoBalance = true, strings.Join(keys, ","), "1", false
			}
		}
		a.Start(1, fleet.First, keys(older, newer))
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.write(1)
		a.awaitFiles(1)
		a.Start(2, fleet.Joining(1), keys(older, newer))
		a.AwaitReady()
		a.StopAll()
		a.Refused(1, "has messages in the object store", fleet.First, keys(newer))
		a.Start(1, fleet.First, keys(newer, older))
		a.Start(2, fleet.Joining(1), keys(newer))
		a.AwaitReady()

		a.must(a.c.MoveReplica(t.Context(), metadata.KafkaStream, "archive", 0, "n1", "n2"))
		if time.Sleep(20 * time.Second); !a.Running[1].Catalog().KafkaTopic("archive").Partitions[0].Moving() {
			t.Fatal("the partition has moved to a node that cannot decrypt its objects")
		}
		a.Stop(2)
		a.Start(2, fleet.Joining(1), keys(newer, older))
		a.AwaitReady()
		a.expectFrom(2, 0)
		_, err := a.c.DeleteRecords(t.Context(), "archive", 0, 1)
		a.must(err)
		a.Stop(2)
		a.Start(2, fleet.Joining(1), keys(newer))
	})
}

func TestTierStatusWaitsForAnElection(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.startFounders()
		c := a.Connect(1)
		for i := range 5 {
			name := fmt.Sprint("t", i)
			_, err := c.EnsureTopic(t.Context(), "s", name, client.TopicConfig{Partitions: 6, Tiered: true})
			a.must(err)
			status, err := c.TieredTopic(t.Context(), "s", name)
			if a.must(err); status.Unavailable != 0 {
				t.Errorf("%d partitions of a new topic are unavailable", status.Unavailable)
			}
		}
	})
}
