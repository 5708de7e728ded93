package services

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// interceptOnce shows the source's requests of one type to f until it returns a response, which is sent instead. It returns a function
// that waits for that.
func interceptOnce[R kmsg.Request](m fleet.ScriptedMirror, f func(R) kmsg.Response) (await func()) {
	var answered atomic.Bool
	m.Source.Intercept(func(req kmsg.Request) (resp kmsg.Response) {
		if r, ok := req.(R); ok && !answered.Load() {
			if resp = f(r); resp != nil {
				answered.Store(true)
			}
		}
		return resp
	})
	return func() { m.Await("the intercepted request", answered.Load) }
}

func overriding(key, value string) func(*wire.MirrorSettings) {
	return func(s *wire.MirrorSettings) { s.Configs = map[string]string{key: value} }
}

func TestMirrorIgnoresContradictoryBounds(t *testing.T) {
	for name, answer := range map[string]kmsg.FetchResponseTopicPartition{
		"fetch without an end":             {HighWatermark: -1, LastStableOffset: -1},
		"fetch with a start after the end": {HighWatermark: 2, LastStableOffset: 2, LogStartOffset: 100},
	} {
		fleet.WithScriptedSource(t, name, func(t *testing.T, m fleet.ScriptedMirror) {
			m.CopyAll()
			interceptOnce(m, func(req *kmsg.FetchRequest) kmsg.Response {
				answers := []kmsg.FetchResponseTopicPartition{answer}
				return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: req.Topics[0].TopicID, Partitions: answers}}}
			})()
			m.AwaitSynced("t")
			m.WantRecords(1, "0:a", "1:b")
		})
	}
	for name, c := range map[string]struct{ timestamp, offset int64 }{
		"listed start after the end":           {-2, 100},
		"a new leader's high watermark is low": {-1, 1},
	} {
		fleet.WithScriptedSource(t, name, func(t *testing.T, m fleet.ScriptedMirror) {
			m.CopyAll()
			await := interceptOnce(m, func(req *kmsg.ListOffsetsRequest) kmsg.Response {
				if p := req.Topics[0].Partitions[0]; p.Timestamp != c.timestamp || p.CurrentLeaderEpoch < 0 {
					return nil
				}
				answers := []kmsg.ListOffsetsResponseTopicPartition{{Offset: c.offset}}
				return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: answers}}}
			})
			m.Log.Elect()
			m.Append("c")
			await()
			m.WantRecords(1, "0:a", "1:b", "2:c")
		})
	}
}

func TestMirrorStarvesNoPartition(t *testing.T) {
	fleet.WithScriptedSource(t, "a batch takes longer than a session may pause", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.CreateTopic("t", 2)
		for i := range int32(20) {
			m.Source.Partition("t", i%2).Append(sourcetest.Record{Value: strings.Repeat("x", 22_000)})
		}
		m.Create(func(s *wire.MirrorSettings) { s.Rate = 1000 })
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return t.Partitions[0].End >= 2 && t.Partitions[1].End >= 1 })
	})
	fleet.WithScriptedSource(t, "the last batch is gone, and a neighbour is busy", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.CreateTopic("busy", 1)
		m.CopyAll()
		m.AwaitSynced("busy")
		id := m.Running[1].Catalog().KafkaTopic("t").Mirror.SourceID
		interceptOnce(m, func(req *kmsg.FetchRequest) kmsg.Response {
			time.Sleep(200 * time.Millisecond) // the latency
			m.Source.Partition("busy", 0).Append(sourcetest.Record{Value: "x"})
			for _, topic := range req.Topics {
				if topic.TopicID == id {
					topic.Partitions[0].FetchOffset = 2
				}
			}
			return nil
		})
		m.Log.Elect()
		m.AwaitSynced("t")
	})
}

func TestMirrorWithItsOwnRetention(t *testing.T) {
	fleet.WithScriptedSource(t, "only compaction", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll(overriding("cleanup.policy", "compact"))
		m.Log.Trim(1)
		m.AwaitSynced("t")
		m.WantRecords(1, "0:a", "1:b")
	})
	fleet.WithScriptedSource(t, "the source's retention deletes a tombstone", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.Configure("t", "cleanup.policy=compact,delete")
		m.CopyAll(overriding("retention.ms", "-1"))
		m.Unobserved(func() { m.Log.Trim(m.Log.Append(sourcetest.Record{Key: "a"}) + 1) })
		m.AwaitStopped("t", "tombstone")
		m.Must(m.Admin.ResumeMirror(t.Context(), "m", client.ResumeMirrorOptions{AcceptGaps: true}))
		m.Append("c")
		m.WantRecords(1, "0:a", "1:b", "3:c")
	})
}

func TestMirrorRaces(t *testing.T) {
	fleet.WithScriptedSource(t, "a forwarded write gets a copied offset", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		var delayed atomic.Bool
		interceptOnce(m, func(*kmsg.FetchRequest) kmsg.Response {
			delayed.Store(true)
			time.Sleep(3 * time.Second) // the latency
			return nil
		})
		m.Await("a slow fetch", delayed.Load)
		m.Log.LoseTail(1)
		rawSender(m)(0, "never copied", kerr.RequestTimedOut)
		m.AwaitStopped("t", "truncated")
	})
	fleet.WithScriptedSource(t, "a pause during an update", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		operator := m.Connect(1)
		interceptOnce(m, func(req *kmsg.MetadataRequest) kmsg.Response {
			if checks := req.Topics != nil && len(req.Topics) == 0; checks {
				if err := operator.PauseMirror(t.Context(), "m"); err != nil {
					t.Error(err)
				}
				m.Source.Intercept(nil)
			}
			return nil
		})
		settings := fleet.MirrorSettings()
		settings.Bootstrap = append(settings.Bootstrap, settings.Bootstrap...)
		if m.Must(m.Admin.UpdateMirror(t.Context(), settings)); !m.Running[1].Catalog().Mirror("m").Paused {
			t.Error("the update has resumed the mirror")
		}
	})
}

// A source that returns to a copy of its disk repeats its leader epochs, so only the records show the difference.
func TestMirrorStopsAfterItsSourceIsRolledBack(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m := fleet.StartMirrorTarget(f, 1)
		m.StartWhippetSource()
		f.Stop(fleet.SourceMachine)
		old := f.Disks[fleet.SourceMachine].KillClone()
		f.Start(fleet.SourceMachine, fleet.WithKafka)
		m.Produce(m.Producer(fleet.SourceMachine), "a")
		m.Create()
		m.AwaitSynced("t")
		f.StopAll()
		f.Disks[fleet.SourceMachine] = old
		f.Start(fleet.SourceMachine, fleet.WithKafka)
		m.Produce(m.Producer(fleet.SourceMachine), "x")
		m.Restart(1)
		m.AwaitStopped("t", "another record at offset 0")
	})
}

func TestMirrorOnAFullDisk(t *testing.T) {
	fleet.WithScriptedSource(t, "it backs off, and continues", func(t *testing.T, m fleet.ScriptedMirror) {
		large := sourcetest.Record{Value: strings.Repeat("x", 70_000)} // a fetch at this rate brings one
		m.Log.Append(large)
		m.CopyAll(func(s *wire.MirrorSettings) { s.Rate = 1 << 20 })
		m.Disks[1].SetCapacity(m.Disks[1].Used() + 1<<20)
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool {
			m.Log.Append(large)
			return t.Partitions[0].Problem != ""
		})
		var fetches atomic.Int32
		interceptOnce(m, func(*kmsg.FetchRequest) kmsg.Response {
			fetches.Add(1)
			return nil
		})
		if time.Sleep(20 * time.Second); fetches.Load() > 60 {
			t.Errorf("%d fetches in 20 s", fetches.Load())
		}
		m.Log.Trim(2)
		m.Await("the source's log start", func() bool { return firstLocalOffset(m.MirrorFixture) == 2 })
		m.Disks[1].SetCapacity(1 << 40)
		m.AwaitSynced("t")
	})
}

// The quorum can be lost after the dispatcher has caught up, for example while the source is being checked.
func TestMirrorChangesEndWithoutAQuorum(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3))
		}
		f.Settle()
		f.Kill(2)
		f.Kill(3)
		s := f.Running[1]
		f.Await("the loss of the leader", func() bool { return s.Metadata.Status().Leader == 0 })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.Mirrors.Pause(ctx, "m"); !errors.Is(err, wire.ErrTransientNotAccepted) || ctx.Err() != nil {
			t.Errorf("got %v, and the caller's context has %v", err, ctx.Err())
		}
	})
}
