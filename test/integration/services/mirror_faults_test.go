package server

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
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// interceptOnce shows the source's requests of one type to f until it returns a response, which is sent instead. It returns a function
// that waits for that.
func interceptOnce[R kmsg.Request](m scriptedMirror, f func(R) kmsg.Response) (await func()) {
	var answered atomic.Bool
	m.source.Intercept(func(req kmsg.Request) (resp kmsg.Response) {
		if r, ok := req.(R); ok && !answered.Load() {
			if resp = f(r); resp != nil {
				answered.Store(true)
			}
		}
		return resp
	})
	return func() { m.await("the intercepted request", answered.Load) }
}

func overriding(key, value string) func(*wire.MirrorSettings) {
	return func(s *wire.MirrorSettings) { s.Configs = map[string]string{key: value} }
}

func TestMirrorIgnoresContradictoryBounds(t *testing.T) {
	for name, answer := range map[string]kmsg.FetchResponseTopicPartition{
		"fetch without an end":             {HighWatermark: -1, LastStableOffset: -1},
		"fetch with a start after the end": {HighWatermark: 2, LastStableOffset: 2, LogStartOffset: 100},
	} {
		withScriptedSource(t, name, func(t *testing.T, m scriptedMirror) {
			m.copyAll()
			interceptOnce(m, func(req *kmsg.FetchRequest) kmsg.Response {
				answers := []kmsg.FetchResponseTopicPartition{answer}
				return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: req.Topics[0].TopicID, Partitions: answers}}}
			})()
			m.awaitSynced("t")
			m.wantRecords(1, "0:a", "1:b")
		})
	}
	for name, c := range map[string]struct{ timestamp, offset int64 }{
		"listed start after the end":           {-2, 100},
		"a new leader's high watermark is low": {-1, 1},
	} {
		withScriptedSource(t, name, func(t *testing.T, m scriptedMirror) {
			m.copyAll()
			await := interceptOnce(m, func(req *kmsg.ListOffsetsRequest) kmsg.Response {
				if p := req.Topics[0].Partitions[0]; p.Timestamp != c.timestamp || p.CurrentLeaderEpoch < 0 {
					return nil
				}
				answers := []kmsg.ListOffsetsResponseTopicPartition{{Offset: c.offset}}
				return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: answers}}}
			})
			m.log.Elect()
			m.append("c")
			await()
			m.wantRecords(1, "0:a", "1:b", "2:c")
		})
	}
}

func TestMirrorStarvesNoPartition(t *testing.T) {
	withScriptedSource(t, "a batch takes longer than a session may pause", func(t *testing.T, m scriptedMirror) {
		m.source.CreateTopic("t", 2)
		for i := range int32(20) {
			m.source.Partition("t", i%2).Append(sourcetest.Record{Value: strings.Repeat("x", 22_000)})
		}
		m.create(func(s *wire.MirrorSettings) { s.Rate = 1000 })
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.Partitions[0].End >= 2 && t.Partitions[1].End >= 1 })
	})
	withScriptedSource(t, "the last batch is gone, and a neighbour is busy", func(t *testing.T, m scriptedMirror) {
		m.source.CreateTopic("busy", 1)
		m.copyAll()
		m.awaitSynced("busy")
		id := m.running[1].Catalog().KafkaTopic("t").Mirror.SourceID
		interceptOnce(m, func(req *kmsg.FetchRequest) kmsg.Response {
			time.Sleep(200 * time.Millisecond) // the latency
			m.source.Partition("busy", 0).Append(sourcetest.Record{Value: "x"})
			for _, topic := range req.Topics {
				if topic.TopicID == id {
					topic.Partitions[0].FetchOffset = 2
				}
			}
			return nil
		})
		m.log.Elect()
		m.awaitSynced("t")
	})
}

func TestMirrorWithItsOwnRetention(t *testing.T) {
	withScriptedSource(t, "only compaction", func(t *testing.T, m scriptedMirror) {
		m.copyAll(overriding("cleanup.policy", "compact"))
		m.log.Trim(1)
		m.awaitSynced("t")
		m.wantRecords(1, "0:a", "1:b")
	})
	withScriptedSource(t, "the source's retention deletes a tombstone", func(t *testing.T, m scriptedMirror) {
		m.source.Configure("t", "cleanup.policy=compact,delete")
		m.copyAll(overriding("retention.ms", "-1"))
		m.unobserved(func() { m.log.Trim(m.log.Append(sourcetest.Record{Key: "a"}) + 1) })
		m.awaitStopped("t", "tombstone")
		m.must(m.admin.ResumeMirror(t.Context(), "m", client.ResumeMirrorOptions{AcceptGaps: true}))
		m.append("c")
		m.wantRecords(1, "0:a", "1:b", "3:c")
	})
}

func TestMirrorRaces(t *testing.T) {
	withScriptedSource(t, "a forwarded write gets a copied offset", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		var delayed atomic.Bool
		interceptOnce(m, func(*kmsg.FetchRequest) kmsg.Response {
			delayed.Store(true)
			time.Sleep(3 * time.Second) // the latency
			return nil
		})
		m.await("a slow fetch", delayed.Load)
		m.log.LoseTail(1)
		rawSender(m)(0, "never copied", kerr.RequestTimedOut)
		m.awaitStopped("t", "truncated")
	})
	withScriptedSource(t, "a pause during an update", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		operator := m.connect(1)
		interceptOnce(m, func(req *kmsg.MetadataRequest) kmsg.Response {
			if checks := req.Topics != nil && len(req.Topics) == 0; checks {
				if err := operator.PauseMirror(t.Context(), "m"); err != nil {
					t.Error(err)
				}
				m.source.Intercept(nil)
			}
			return nil
		})
		settings := mirrorSettings()
		settings.Bootstrap = append(settings.Bootstrap, settings.Bootstrap...)
		if m.must(m.admin.UpdateMirror(t.Context(), settings)); !m.running[1].Catalog().Mirror("m").Paused {
			t.Error("the update has resumed the mirror")
		}
	})
}

// A source that returns to a copy of its disk repeats its leader epochs, so only the records show the difference.
func TestMirrorStopsAfterItsSourceIsRolledBack(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 1)
		m.startWhippetSource()
		f.stop(sourceMachine)
		old := f.disks[sourceMachine].KillClone()
		f.start(sourceMachine, withKafka)
		m.produce(m.producer(sourceMachine), "a")
		m.create()
		m.awaitSynced("t")
		f.stopAll()
		f.disks[sourceMachine] = old
		f.start(sourceMachine, withKafka)
		m.produce(m.producer(sourceMachine), "x")
		m.restart(1)
		m.awaitStopped("t", "another record at offset 0")
	})
}

func TestMirrorOnAFullDisk(t *testing.T) {
	withScriptedSource(t, "it backs off, and continues", func(t *testing.T, m scriptedMirror) {
		large := sourcetest.Record{Value: strings.Repeat("x", 70_000)} // a fetch at this rate brings one
		m.log.Append(large)
		m.copyAll(func(s *wire.MirrorSettings) { s.Rate = 1 << 20 })
		m.disks[1].SetCapacity(m.disks[1].Used() + 1<<20)
		m.awaitTopic("t", func(t wire.MirrorTopic) bool {
			m.log.Append(large)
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
		m.log.Trim(2)
		m.await("the source's log start", func() bool { return firstLocalOffset(m.mirrorFixture) == 2 })
		m.disks[1].SetCapacity(1 << 40)
		m.awaitSynced("t")
	})
}

// The quorum can be lost after the dispatcher has caught up, for example while the source is being checked.
func TestMirrorChangesEndWithoutAQuorum(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3))
		}
		f.settle()
		f.kill(2)
		f.kill(3)
		s := f.running[1]
		f.await("the loss of the leader", func() bool { return s.Metadata.Status().Leader == 0 })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.Mirrors.Pause(ctx, "m"); !errors.Is(err, wire.ErrTransientNotAccepted) || ctx.Err() != nil {
			t.Errorf("got %v, and the caller's context has %v", err, ctx.Err())
		}
	})
}
