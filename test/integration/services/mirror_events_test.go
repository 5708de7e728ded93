package server

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

func TestMirrorStopsAndKeepsItsRecords(t *testing.T) {
	refill := func(m scriptedMirror) {
		m.log.LoseTail(1)
		m.append("x", "y")
	}
	recreate := func(m scriptedMirror) {
		m.source.CreateTopic("t", 1)
		m.append("x")
	}
	for name, c := range map[string]struct {
		release *kversion.Versions
		event   func(scriptedMirror)
		reason  string
	}{
		"truncated":              {nil, func(m scriptedMirror) { m.log.LoseTail(1) }, "truncated at or before offset 1"},
		"refilled":               {nil, refill, "truncated at or before offset 1"},
		"refilled in Kafka 2.4":  {kversion.V2_4_0(), refill, "truncated at or before offset 1"},
		"deleted":                {nil, func(m scriptedMirror) { m.source.DeleteTopic("t") }, "deleted"},
		"recreated":              {nil, recreate, "recreated"},
		"recreated in Kafka 2.4": {kversion.V2_4_0(), recreate, "truncated"},
		"another cluster":        {nil, func(m scriptedMirror) { m.source.SetClusterID("other") }, "another cluster id"},
		"only the last batch shows the truncation": {nil, func(m scriptedMirror) {
			refill(m)
			m.source.Intercept(forgetEpochs)
		}, "truncated at or before offset 1"},
		"recreated and refilled in Kafka 2.4": {kversion.V2_4_0(), func(m scriptedMirror) {
			recreate(m)
			m.append("y", "z")
			m.source.Partition("t", 0).Trim(1)
		}, "another record at offset 1"},
		"absurd log start": {nil, func(m scriptedMirror) { m.log.Trim(1 << 60) }, "offsets after the end"},
		"corrupt batch": {nil, func(m scriptedMirror) {
			batch := oneRecordBatch(0, -1, -1, -1, "value")
			batch[len(batch)-2]++
			m.log.AppendRaw(batch)
		}, "corrupt"},
	} {
		withScriptedSource(t, name, func(t *testing.T, m scriptedMirror) {
			m.source.SetRelease(c.release)
			m.copyAll()
			m.unobserved(func() { c.event(m) })
			m.awaitStopped("t", c.reason)
			m.must(m.admin.ResumeMirror(t.Context(), "m", client.ResumeMirrorOptions{AcceptGaps: true}))
			m.awaitStopped("t", c.reason)
			_, err := m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
			m.wantError(err, c.reason)
			m.wantRecords(1, "0:a", "1:b")
		})
	}
}

func TestMirrorFollowsItsSource(t *testing.T) {
	withScriptedSource(t, "elections and transactions", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		m.log.Begin(sourcetest.Record{Value: "aborted"}).Abort()
		m.log.Elect()
		open := m.log.Begin(sourcetest.Record{Value: "c"})
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.Partitions[0].End == 4 && t.LagOffsets == 1 })
		m.wantRecords(1, "0:a", "1:b")
		open.Commit()
		m.wantRecords(1, "0:a", "1:b", "4:c")
	})
	withScriptedSource(t, "log start", func(t *testing.T, m scriptedMirror) {
		m.log.Trim(1)
		m.append("c")
		m.copyAll()
		m.wantRecords(1, "1:b", "2:c")
		m.log.Trim(2)
		if got := m.awaitSynced("t"); got.Skipped != 0 {
			t.Errorf("%d offsets were skipped", got.Skipped)
		}
		m.wantRecords(1, "2:c")
	})
	withScriptedSource(t, "retention overtakes a mirror with its own", func(t *testing.T, m scriptedMirror) {
		m.copyAll(func(s *wire.MirrorSettings) { s.Configs = map[string]string{"retention.ms": "-1"} })
		m.unobserved(func() {
			m.append("c", "d", "e")
			m.log.Trim(4)
		})
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.Skipped == 2 })
		m.wantRecords(1, "0:a", "1:b", "4:e")
	})
	withScriptedSource(t, "compaction", func(t *testing.T, m scriptedMirror) {
		m.source.Configure("t", "cleanup.policy=compact", "delete.retention.ms=3600000")
		m.copyAll()
		for _, downtime := range []time.Duration{time.Minute, 2 * time.Hour, 2 * time.Hour} { // an acceptance is for one time
			m.unobserved(func() {
				m.append("c", "c")
				m.log.Compact(time.Hour)
				time.Sleep(downtime)
			})
			if downtime > time.Hour {
				m.awaitStopped("t", "tombstone")
				m.must(m.admin.ResumeMirror(t.Context(), "m", client.ResumeMirrorOptions{AcceptGaps: true}))
			}
			m.awaitSynced("t")
			m.await("the progress in the catalog", func() bool {
				state := m.running[1].Catalog().KafkaTopic("t").Mirror
				return state.Synced > state.GapsAccepted
			})
		}
		m.wantRecords(1, "0:a", "1:b", "3:c", "5:c", "7:c")
	})
	withScriptedSource(t, "rate", func(t *testing.T, m scriptedMirror) {
		for range 100 {
			m.append(strings.Repeat("x", 5000))
		}
		began := time.Now()
		m.copyAll(func(s *wire.MirrorSettings) { s.Rate = 100_000 })
		if took := time.Since(began); took < 9*time.Second || took > 14*time.Second {
			t.Errorf("1 MB took %v at 100 kB/s", took)
		}
	})
}
