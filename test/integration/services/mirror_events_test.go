package services

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

func TestMirrorStopsAndKeepsItsRecords(t *testing.T) {
	refill := func(m fleet.ScriptedMirror) {
		m.Log.LoseTail(1)
		m.Append("x", "y")
	}
	recreate := func(m fleet.ScriptedMirror) {
		m.Source.CreateTopic("t", 1)
		m.Append("x")
	}
	for name, c := range map[string]struct {
		release *kversion.Versions
		event   func(fleet.ScriptedMirror)
		reason  string
	}{
		"truncated":              {nil, func(m fleet.ScriptedMirror) { m.Log.LoseTail(1) }, "truncated at or before offset 1"},
		"refilled":               {nil, refill, "truncated at or before offset 1"},
		"refilled in Kafka 2.4":  {kversion.V2_4_0(), refill, "truncated at or before offset 1"},
		"deleted":                {nil, func(m fleet.ScriptedMirror) { m.Source.DeleteTopic("t") }, "deleted"},
		"recreated":              {nil, recreate, "recreated"},
		"recreated in Kafka 2.4": {kversion.V2_4_0(), recreate, "truncated"},
		"another cluster":        {nil, func(m fleet.ScriptedMirror) { m.Source.SetClusterID("other") }, "another cluster id"},
		"only the last batch shows the truncation": {nil, func(m fleet.ScriptedMirror) {
			refill(m)
			m.Source.Intercept(fleet.ForgetEpochs)
		}, "truncated at or before offset 1"},
		"recreated and refilled in Kafka 2.4": {kversion.V2_4_0(), func(m fleet.ScriptedMirror) {
			recreate(m)
			m.Append("y", "z")
			m.Source.Partition("t", 0).Trim(1)
		}, "another record at offset 1"},
		"absurd log start": {nil, func(m fleet.ScriptedMirror) { m.Log.Trim(1 << 60) }, "offsets after the end"},
		"corrupt batch": {nil, func(m fleet.ScriptedMirror) {
			batch := fleet.OneRecordBatch(0, -1, -1, -1, "value")
			batch[len(batch)-2]++
			m.Log.AppendRaw(batch)
		}, "corrupt"},
	} {
		fleet.WithScriptedSource(t, name, func(t *testing.T, m fleet.ScriptedMirror) {
			m.Source.SetRelease(c.release)
			m.CopyAll()
			m.Unobserved(func() { c.event(m) })
			m.AwaitStopped("t", c.reason)
			m.Must(m.Admin.ResumeMirror(t.Context(), "m", client.ResumeMirrorOptions{AcceptGaps: true}))
			m.AwaitStopped("t", c.reason)
			_, err := m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
			m.WantError(err, c.reason)
			m.WantRecords(1, "0:a", "1:b")
		})
	}
}

func TestMirrorFollowsItsSource(t *testing.T) {
	fleet.WithScriptedSource(t, "elections and transactions", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		m.Log.Begin(sourcetest.Record{Value: "aborted"}).Abort()
		m.Log.Elect()
		open := m.Log.Begin(sourcetest.Record{Value: "c"})
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return t.Partitions[0].End == 4 && t.LagOffsets == 1 })
		m.WantRecords(1, "0:a", "1:b")
		open.Commit()
		m.WantRecords(1, "0:a", "1:b", "4:c")
	})
	fleet.WithScriptedSource(t, "log start", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Log.Trim(1)
		m.Append("c")
		m.CopyAll()
		m.WantRecords(1, "1:b", "2:c")
		m.Log.Trim(2)
		if got := m.AwaitSynced("t"); got.Skipped != 0 {
			t.Errorf("%d offsets were skipped", got.Skipped)
		}
		m.WantRecords(1, "2:c")
	})
	fleet.WithScriptedSource(t, "retention overtakes a mirror with its own", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll(func(s *wire.MirrorSettings) { s.Configs = map[string]string{"retention.ms": "-1"} })
		m.Unobserved(func() {
			m.Append("c", "d", "e")
			m.Log.Trim(4)
		})
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return t.Skipped == 2 })
		m.WantRecords(1, "0:a", "1:b", "4:e")
	})
	fleet.WithScriptedSource(t, "compaction", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.Configure("t", "cleanup.policy=compact", "delete.retention.ms=3600000")
		m.CopyAll()
		for _, downtime := range []time.Duration{time.Minute, 2 * time.Hour, 2 * time.Hour} { // an acceptance is for one time
			m.Unobserved(func() {
				m.Append("c", "c")
				m.Log.Compact(time.Hour)
				time.Sleep(downtime)
			})
			if downtime > time.Hour {
				m.AwaitStopped("t", "tombstone")
				m.Must(m.Admin.ResumeMirror(t.Context(), "m", client.ResumeMirrorOptions{AcceptGaps: true}))
			}
			m.AwaitSynced("t")
			m.Await("the progress in the catalog", func() bool {
				state := m.Running[1].Catalog().KafkaTopic("t").Mirror
				return state.Synced > state.GapsAccepted
			})
		}
		m.WantRecords(1, "0:a", "1:b", "3:c", "5:c", "7:c")
	})
	fleet.WithScriptedSource(t, "rate", func(t *testing.T, m fleet.ScriptedMirror) {
		for range 100 {
			m.Append(strings.Repeat("x", 5000))
		}
		began := time.Now()
		m.CopyAll(func(s *wire.MirrorSettings) { s.Rate = 100_000 })
		if took := time.Since(began); took < 9*time.Second || took > 14*time.Second {
			t.Errorf("1 MB took %v at 100 kB/s", took)
		}
	})
}
