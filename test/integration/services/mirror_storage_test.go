package server

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/wire"
)

// findSparseRecord returns a node's only segment, and the last sparse record that a dump of it shows.
func findSparseRecord(m *mirrorFixture, i int) (file string, found *segment.DumpRecord) {
	m.t.Helper()
	file = m.partitionFiles(i, ".log")[0]
	m.must(segment.Dump(m.disks[i], filepath.Dir(filepath.Dir(file)), func(item segment.DumpItem) error {
		if r, ok := item.(*segment.DumpRecord); ok && r.DumpData != nil && r.RecordKind == 6 {
			found = r
		}
		return nil
	}))
	if found == nil || found.Corrupt() || found.Survivors == nil || found.SourceEpoch == nil {
		m.t.Fatalf("the dump shows %+v", found)
	}
	return file, found
}

func TestMirrorOfACompactedTopicSurvivesRepairAndRestore(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 3)
		f.start(sourceMachine, withKafka)
		source := openLedger(f, sourceMachine).create(compactedLedger...)
		w := source.writer("w")
		w.write("a0", "b1", "a2", "a3").commit()
		w.write("b5").abort()
		source.awaitStored("1:b1 3:a3")
		m.create(func(s *wire.MirrorSettings) { s.Configs = map[string]string{"cleanup.policy": "delete"} }) // no pass replaces the copies
		m.awaitSynced(ledgerTopic)
		m.wantVerification(ledgerTopic, wire.MirrorVerification{Next: 7, End: 7, Records: 2})

		// The source compacts the mirror's last records in a later term, which is not a truncation.
		w.write("b7").commit()
		m.awaitSynced(ledgerTopic)
		f.stop(sourceMachine)
		f.start(sourceMachine, withKafka)
		source.awaitStored("3:a3 7:b7")

		// A replica on an empty disk and one with a corrupt sparse record each take over the copying.
		lead := func(i int) {
			f.await("the new primary", func() bool { return f.running[i].Lead(t.Context(), ledgerTopic, 0) == nil })
			m.awaitSynced(ledgerTopic)
			openLedger(f, i).want("1:b1 3:a3 7:b7")
		}
		f.wipe(2)
		m.restart(2)
		m.writeProfile(2, sourceProfile)
		lead(2)
		f.stop(3)
		file, sparse := findSparseRecord(m, 3)
		f.flipBits(3, file, sparse.Position+record.HeaderSize+9, 1)
		m.restart(3)
		lead(3)
		m.wantVerification(ledgerTopic, wire.MirrorVerification{Next: 9, End: 9, Records: 2, Compacted: 1})

		target, vault := openLedger(f, 1), ledgerVault()
		manifest, _ := target.backUp(vault)
		wantManifest(t, manifest, 5, 3)
		target.deleteRecords(2) // inside the sparse record
		manifest, _ = target.backUp(vault)
		restored := target.restore(4, vault, manifest)
		restored.awaitOffsets(2, 9, 9)
		restored.writer("w").write("c9").commit()
		restored.want("3:a3 7:b7 9:c9")

		m.must(errorOf(m.admin.FailOverMirror(t.Context(), "m")))
		target.writer("w").write("local").commit()
		w.write("stranded").commit()
		m.wantVerification(ledgerTopic, wire.MirrorVerification{From: 2, Next: 9, End: 9, Records: 2})
	})
}

func TestMirrorKeepsIggyMessagesAndVerifiesThem(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 1)
		f.start(sourceMachine, withKafka)
		source := openLedger(f, sourceMachine).create()
		send := func(text string) {
			message := client.Message{ID: wire.NewID(), Payload: []byte(text), Headers: wire.Headers{wire.Header("n", wire.Uint8Value(7))}}
			m.must(errorOf(source.iggy.Send(t.Context(), "kafka", ledgerTopic, wire.PartitionID(0), message)))
		}
		poll := func(c *client.Client) []byte {
			polled, err := c.Poll(t.Context(), client.PollRequest{Stream: "kafka", Topic: ledgerTopic, Strategy: wire.FromOffset(0)})
			m.must(err)
			return polled.Records
		}
		send("a")
		f.stop(sourceMachine)
		older := f.disks[sourceMachine].CrashClone(1)
		f.start(sourceMachine, withKafka)
		send("b")
		m.create()
		m.awaitSynced(ledgerTopic)
		if got, want := poll(m.admin), poll(source.iggy); !bytes.Equal(got, want) {
			t.Errorf("the mirror has\n%x\nand the source\n%x", got, want)
		}
		m.wantVerification(ledgerTopic, wire.MirrorVerification{Next: 2, End: 2, Records: 2})

		f.stop(sourceMachine)
		m.wantError(errorOf(m.admin.VerifyMirror(t.Context(), "m", ledgerTopic, 0, 0)), "cannot read ledger/0 at the source")
		m.wantError(errorOf(m.admin.VerifyMirror(t.Context(), "m", ledgerTopic, 1, 0)), "no mirrored partition 1")
		m.wantError(errorOf(m.admin.VerifyMirror(t.Context(), "m", "other", 0, 0)), "has no topic")
		f.disks[sourceMachine] = older
		f.start(sourceMachine, withKafka)
		m.wantVerification(ledgerTopic, wire.MirrorVerification{
			Next: 1, End: 1, Records: 1, Difference: "the source ends here, and the mirror at offset 2",
		})
		source = openLedger(f, sourceMachine)
		send("c")
		m.wantVerification(ledgerTopic, wire.MirrorVerification{Next: 1, End: 2, Records: 1, Difference: "the values differ"})
	})
}
