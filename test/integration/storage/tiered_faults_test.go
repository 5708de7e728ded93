package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

func (a *archive) startFounders() {
	for i := 1; i <= 3; i++ {
		a.Start(i, fleet.Founder(i, 3))
	}
	a.Settle()
}

// moveOldestAside restarts a standalone node without its oldest segment. restore restarts it with that segment.
func (a *archive) moveOldestAside() (restore func()) {
	move := func(from, to string) {
		a.Stop(1)
		a.must(a.Disks[1].Rename(from, to))
		a.Start(1)
	}
	oldest := a.Glob(1, fleet.SegmentPattern)[0]
	move(oldest, "/aside")
	return func() { move("/aside", oldest) }
}

func TestOffloadVerifiesTheWholeObject(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true")
		a.write(2)
		a.awaitTiers(0, 0, 2, "")
		a.objects.Corrupt(a.objects.Names("/data/")[1], 5000)
		a.objects.SetFaults(simstore.Faults{Bandwidth: 30 << 10}) // the first download takes longer than it may stall
		a.configure("local.retention.bytes=0")
		a.awaitTiers(0, 1, 2, "")
		a.objects.SetFaults(simstore.Faults{})
		a.awaitTiers(0, 2, 2, "")
		a.expectFrom(1, 0)
	})
}

func TestStoreThatCorruptsEveryUploadIsReported(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.objects.SetFaults(simstore.Faults{Latency: 100 * time.Millisecond, Before: func(_ context.Context, op simstore.Op, name string) error {
			if op == simstore.Get && strings.Contains(name, "/data/") && a.objects.Content(name)[5000] == 0 {
				a.objects.Corrupt(name, 5000)
			}
			return nil
		}})
		a.write(1)
		a.awaitTiers(0, 0, 1, "the object is corrupt")
		before := a.objects.Requests(simstore.Put)
		if time.Sleep(10 * time.Second); a.objects.Requests(simstore.Put) > before+5 {
			t.Errorf("%d uploads in 10 s", a.objects.Requests(simstore.Put)-before)
		}
	})
}

func TestUnreadableObjectStopsNoUpload(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true")
		a.write(1)
		a.awaitTiers(0, 0, 1, "")
		unreadable := a.objects.Names("/data/")[0] // like a bad sector or an archived object, until it is replaced
		a.objects.SetFaults(simstore.Faults{Before: func(_ context.Context, op simstore.Op, name string) error {
			if name == unreadable && op == simstore.Get {
				return simstore.ErrInjected
			} else if name == unreadable {
				a.objects.SetFaults(simstore.Faults{})
			}
			return nil
		}})
		a.configure("local.retention.bytes=0")
		a.write(1)
		a.awaitTiers(0, 2, 2, "")
	})
}

func TestReadsDoNotSkipFilesMissingBetweenTheTiers(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.write(1)
		a.awaitFiles(1)
		a.objects.SetFaults(simstore.Faults{Down: true})
		time.Sleep(time.Second)
		lostAt := wire.FromTimestamp(uint64(time.Now().UnixMicro()))
		a.write(2)
		restore := a.moveOldestAside()
		a.objects.SetFaults(simstore.Faults{})
		a.awaitTiers(0, 1, 1, "restore them")
		for from, want := range map[wire.PollingStrategy]error{
			wire.FromOffset(0): nil, wire.FromOffset(1): wire.ErrCannotReadMessage, lostAt: wire.ErrCannotReadMessage, wire.FromOffset(2): nil,
		} {
			_, err := a.c.Poll(t.Context(), client.PollRequest{Stream: metadata.KafkaStream, Topic: "archive", Strategy: from, Count: 1})
			if !errors.Is(err, want) {
				t.Errorf("from %v: got %v, want %v", from, err, want)
			}
		}
		restore()
		a.awaitTiers(0, 3, 3, "")
		a.expectFrom(1, 0)
	})
}

func TestFilesMissingBeforeTheFirstUploadCanBeRestored(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true")
		a.objects.SetFaults(simstore.Faults{Down: true})
		a.write(2)
		restore := a.moveOldestAside()
		a.objects.SetFaults(simstore.Faults{})
		time.Sleep(5 * time.Second)
		restore()
		a.expectFrom(1, 0)
		a.awaitTiers(0, 0, 2, "")
	})
}

func TestUploaderKeepsWhatOnlyOneReplicaHas(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.startFounders()
		a.configure("remote.storage.enable=true")
		a.objects.SetFaults(simstore.Faults{Down: true})
		a.write(2)
		a.Await("the segments", func() bool { return len(a.Glob(3, fleet.SegmentPattern)) == 3 })
		a.StopAll()
		a.objects.SetFaults(simstore.Faults{})
		for i := 1; i <= 2; i++ {
			a.must(a.Disks[i].Remove(a.Glob(i, fleet.SegmentPattern)[0]))
			a.Start(i, fleet.Founder(i, 3))
		}
		time.Sleep(30 * time.Second)
		a.Start(3, fleet.Founder(3, 3))
		a.awaitTiers(0, 0, 2, "")
		a.expectFrom(1, 0)
	})
}

func TestOffloadedMessagesSurviveAdoptionAndANewLocation(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.write(1)
		a.awaitFiles(1)
		a.Stop(1)
		old := a.objects
		a.objects = simstore.New()
		for _, name := range old.Names("") {
			a.objects.Restore(name, old.Lose(name))
		}
		a.Start(1, fleet.First, shortDeleteDelay)
		a.Start(2, fleet.Joining(1), shortDeleteDelay)
		a.Settle()
		a.write(1)
		a.Remove(2, 1)
		time.Sleep(3 * testDeleteDelay)
		a.awaitFiles(2)
		a.expectFrom(2, 0)
	})
}

// fillFollowers fills the disks of n2 and n3 while the object store is down.
func (a *archive) fillFollowers() {
	a.startFounders()
	a.configure("remote.storage.enable=true local.retention.bytes=0")
	a.objects.SetFaults(simstore.Faults{Down: true})
	a.write(2)
	a.awaitTiers(0, 0, 0, simstore.ErrInjected.Error())
	for i := 2; i <= 3; i++ {
		a.Await("the segments", func() bool { return len(a.Glob(i, fleet.SegmentPattern)) == 3 })
		a.Disks[i].SetCapacity(a.Disks[i].Used())
	}
	a.c = a.Connect(1, client.WithRequestTimeout(time.Second))
	for a.trySend() == nil {
		if a.sent > 10 {
			a.T.Fatal("the disks do not fill")
		}
	}
}

func TestUploadsFreeFullFollowers(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.fillFollowers()
		a.objects.SetFaults(simstore.Faults{})
		a.awaitTiers(0, a.sent, a.sent, "")
	})
}

// A restarted follower forgets the messages that it could not write, and as the primary it accepts no others before it has offloaded.
func TestFullFollowersOffloadWithoutTheirPrimary(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.fillFollowers()
		a.Stop(1)
		a.objects.SetFaults(simstore.Faults{})
		for i := 2; i <= 3; i++ {
			a.Stop(i)
			a.Start(i, fleet.Founder(i, 3))
		}
		a.awaitFiles(a.sent)
		a.Start(1, fleet.Founder(1, 3))
		a.awaitFiles(a.sent)
		a.expectFrom(1, 0)
	})
}

func TestDiagnosisOfFillingDiskWithTiering(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true")
		a.Disks[1].SetCapacity(1 << 30)
		for range 7 {
			a.write(1)
			time.Sleep(time.Minute)
		}
		if got := fleet.CaseOf(a.ExpectDiagnosis(0, "disk_filling"), "disk_filling"); !strings.Contains(got.NextStep, "local.retention.bytes") {
			t.Errorf("the next step would delete records: %+v", got)
		}
		a.configure("local.retention.bytes=50000000")
		a.ExpectDiagnosis(0)
	})
}

func TestDiagnosisOfStalledUploads(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		a.Start(1)
		a.configure("remote.storage.enable=true")
		a.objects.SetFaults(simstore.Faults{Down: true})
		a.write(1)
		a.Await("the warning", func() bool { return strings.Contains(fmt.Sprint(a.VerdictOn(1).Diagnosis), "Uploads of archive") })
		a.objects.SetFaults(simstore.Faults{})
		a.Await("its end", func() bool { return len(a.VerdictOn(1).Diagnosis) == 0 })
	})
}
