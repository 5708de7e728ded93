package server

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

func awaitLocalStart(f *fleet, c *client.Client, topic string, offset uint64) {
	f.t.Helper()
	f.await("the offload", func() bool {
		status, err := c.TieredTopic(f.t.Context(), metadata.KafkaStream, topic)
		return err == nil && status.Partitions[0].LocalStart == offset
	})
}

// offloadedMirror has copied and offloaded the records a and b.
func offloadedMirror(a *archive) scriptedMirror {
	m := scriptedMirror{mirrorFixture: startMirrorTarget(a.fleet, 1), source: sourcetest.Start(a.listen(sourceMachine, 9092))}
	a.t.Cleanup(m.source.Close)
	m.source.CreateTopic("t", 1)
	m.log = m.source.Partition("t", 0)
	m.append("a", "b")
	m.copyAll(func(s *wire.MirrorSettings) {
		s.Configs = map[string]string{"remote.storage.enable": "true", "local.retention.bytes": "0", "segment.ms": "1000"}
	})
	time.Sleep(time.Minute) // the interval of retention checks
	awaitLocalStart(a.fleet, m.admin, "t", 2)
	a.objects.SetFaults(simstore.Faults{Latency: coldLatency})
	return m
}

func TestTieredMirrorResumesVerifiesAndIsPromoted(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		m := offloadedMirror(a)
		a.objects.SetFaults(simstore.Faults{Down: true})
		m.unobserved(func() { m.append("c") })
		m.awaitSynced("t")
		if got, err := m.admin.VerifyMirror(t.Context(), "m", "t", 0, 0); err == nil {
			t.Errorf("verified during an outage: %+v", got)
		}
		a.objects.SetFaults(simstore.Faults{Latency: coldLatency})
		time.Sleep(time.Minute)
		awaitLocalStart(a.fleet, m.admin, "t", 3)
		m.wantVerification("t", wire.MirrorVerification{Next: 3, End: 3, Records: 3})
		m.promote("t")
		m.produce(m.producer(1), "local")
		time.Sleep(time.Minute)
		awaitLocalStart(a.fleet, m.admin, "t", 4)
		m.wantRecords(1, "0:a", "1:b", "2:c", "3:local")
	})
}

func TestTieredMirrorDetectsATruncationOfOffloadedRecords(t *testing.T) {
	withArchive(t, func(_ *testing.T, a *archive) {
		m := offloadedMirror(a)
		m.unobserved(func() {
			m.log.LoseTail(1)
			m.append("x", "y")
			m.source.Intercept(forgetEpochs)
		})
		m.awaitStopped("t", "truncated at or before offset 1")
		m.wantRecords(1, "0:a", "1:b")
	})
}

func TestRestoreIsRepeatedOverOffloadedMessages(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.start(1)
		a.configure("remote.storage.enable=true local.retention.bytes=0")
		a.write(2)
		a.awaitFiles(2)
		vault := ledgerVault()
		manifest, err := backup.Create(t.Context(), a.c, vault, backup.Options{})
		a.must(err)
		a.stop(1)
		a.start(2)
		a.must(backup.Restore(t.Context(), a.connect(2), vault, manifest))
		a.awaitFiles(2)

		a.objects.SetFaults(simstore.Faults{Down: true})
		time.AfterFunc(5*time.Second, func() { a.objects.SetFaults(simstore.Faults{Latency: coldLatency}) })
		a.must(backup.Restore(t.Context(), a.connect(2), vault, manifest))
		a.c = a.connect(2)
		a.write(1)
		a.awaitTiers(0, 3, 3, "")
		a.expectFrom(2, 0)
	})
}

func TestReadsAreUnchangedWhileTheLocalStartRises(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		c := startColdTopic(machines, true)
		var times []time.Time
		for _, payload := range []string{"a", "b", "c"} {
			times = append(times, time.Now())
			c.say(0, payload)
			c.seal()
		}
		want := c.transcript(times)
		c.objects.SetFaults(simstore.Faults{Latency: coldLatency})
		c.configure("remote.storage.enable", "true", "local.retention.ms", "1")
		c.kafka.eventually("the offload", func() bool {
			localStart := c.listOffset(11, -4).Offset
			if got := c.transcript(times); !slices.Equal(got, want) {
				t.Fatalf("with local start %d:\n%s\nwant:\n%s", localStart, got, want)
			}
			return localStart == 3
		})
	})
}

// Each metadata leader commits a token that it cannot write.
func TestElectionsDuringAnOutageCauseNoForeignClaim(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.start(1)
		a.configure("remote.storage.enable=true")
		a.await("a claim", func() bool { return len(a.objects.Names("/claims/")) == 1 })
		old := a.objects.Names("/claims/")[0]
		a.objects.SetFaults(simstore.Faults{Down: true})
		for elections := 1; elections <= 17; elections++ {
			a.stop(1)
			a.start(1)
			a.await("a token", func() bool { return len(a.running[1].Catalog().ObjectStore().Claims) > elections })
		}
		a.objects.SetFaults(simstore.Faults{})
		a.await("the deletion of the old claim", func() bool { return a.objects.Content(old) == nil })
		if status, err := a.connect(1).ObjectStore(t.Context()); err != nil || status.ForeignClaims != 0 {
			t.Errorf("%+v, %v", status, err)
		}
	})
}
