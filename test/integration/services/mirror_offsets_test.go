package server

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// copyGroup creates the mirror, and waits until it has the offset 1 of group "g" in "t".
func copyGroup(m scriptedMirror) *groupMirror {
	m.t.Helper()
	m.source.Commit("g", "t", 0, 1)
	m.copyAll()
	groups := newGroupMirror(m.mirrorFixture)
	groups.awaitRound()
	return groups
}

// delayFetches makes each fetch take longer than a round of offsets. It returns when the first one waits.
func delayFetches(m scriptedMirror) {
	waiting := make(chan struct{})
	m.source.Intercept(func(req kmsg.Request) kmsg.Response {
		if req.Key() == kmsg.Fetch.Int16() {
			select {
			case waiting <- struct{}{}:
			default:
			}
			time.Sleep(9 * time.Second)
		}
		return nil
	})
	<-waiting
}

func TestMirrorStoresNoOffsetAheadOfItsRecords(t *testing.T) {
	withScriptedSource(t, "a truncation that the fetcher has not seen", func(_ *testing.T, m scriptedMirror) {
		groups := copyGroup(m)
		delayFetches(m)
		m.log.LoseTail(1)
		m.append("x")
		m.source.Commit("g", "t", 0, 2)
		m.awaitStopped("t", "truncated")
		groups.wantOffset("g", 1)
	})
	withScriptedSource(t, "output in a partition that the copy lacks", func(_ *testing.T, m scriptedMirror) {
		m.stop(1)
		m.start(1, withKafka, func(c *Config) { c.Mirror.ProfilesDir, c.Metadata.MaxPartitions = profilesDir, 1 })
		groups := copyGroup(m)
		m.source.Grow("t", 2)
		m.source.Partition("t", 1).Append(sourcetest.Record{Value: "output"})
		m.source.Commit("g", "t", 0, 2)
		groups.awaitMirror("the delay", reportsProblem("has 1 of the source's 2 partitions"))
		groups.wantOffset("g", 1)
	})
}

func TestMirroredOffsetsOutlastAnOutage(t *testing.T) {
	withScriptedSource(t, "late failover", func(t *testing.T, m scriptedMirror) {
		const expiryPass = 61 * time.Second
		copyGroup(m)
		m.must(m.admin.PauseMirror(t.Context(), "m"))
		m.must(m.admin.Close())
		m.unobserved(func() { time.Sleep(coordinator.OffsetRetention + time.Hour) })
		time.Sleep(expiryPass)
		m.mustReply(m.connect(1).FailOverMirror(t.Context(), "m"))
		time.Sleep(expiryPass)
		newGroupMirror(m.mirrorFixture).wantOffset("g", 1)
	})
}

func TestPromotionAwaitsOtherTopicsOnlyForNewCommits(t *testing.T) {
	withScriptedSource(t, "open transaction", func(t *testing.T, m scriptedMirror) {
		m.source.CreateTopic("busy", 1)
		m.source.CreateTopic("input", 1)
		groups := copyGroup(m)
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		open := m.source.Partition("busy", 0).Begin(sourcetest.Record{Value: "output"})
		m.source.Commit("pipeline", "input", 0, 0)
		m.promote("t")
		groups.wantOffset("g", 1)
		_, err := m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{Topics: []string{"input"}})
		m.wantError(err, "busy/0 is copied up to offset 0 of 1")
		open.Commit()
		m.promote("input")
	})
}

func TestMirrorReportsAGroupThatItMayNotDescribe(t *testing.T) {
	withScriptedSource(t, "one attempt to join", func(_ *testing.T, m scriptedMirror) {
		m.source.Intercept(func(req kmsg.Request) kmsg.Response {
			resp, ok := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
			if !ok {
				return nil
			}
			resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: "g", NodeID: -1, ErrorCode: kerr.GroupAuthorizationFailed.Code}}
			return resp
		})
		m.copyAll()
		newGroupMirror(m.mirrorFixture).wantHeld("g", "t")
		awaitProblems(m.mirrorFixture, "lacks Describe")
	})
}

func TestGroupSkipsNothingAfterAFailover(t *testing.T) {
	withScriptedSource(t, "its offset is below the log start", func(t *testing.T, m scriptedMirror) {
		m.append("c")
		copyGroup(m)
		m.log.Trim(2)
		m.await("the log start", func() bool { return firstLocalOffset(m.mirrorFixture) == 2 })
		m.unobserved(m.source.Close)
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.Partitions[0].End == 3 })
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		newGroupMirror(m.mirrorFixture).wantOffset("g", 2)
	})
	withScriptedSource(t, "its first offset is delayed", func(t *testing.T, m scriptedMirror) {
		m.source.CreateTopic("sink", 1)
		m.log.Trim(1)
		groups := copyGroup(m)
		m.source.Partition("sink", 0).Begin(sourcetest.Record{Value: "undecided"})
		m.source.Commit("late", "t", 0, 2)
		groups.awaitMirror("a waiting round", reportsProblem("sink/0 is copied up to offset 0"))
		m.source.Close()
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		groups.wantOffset("late", 1)
	})
}

func TestMirrorMetricsShowWhatIsNotCopied(t *testing.T) {
	withScriptedSource(t, "after a restart", func(t *testing.T, m scriptedMirror) {
		copyGroup(m)
		m.unobserved(func() { m.log.Begin(sourcetest.Record{Value: "undecided"}) })
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings()))
		awaitPass(m)
		m.await("the metrics", func() bool {
			got := m.running[1].Admin.MirrorMetrics()
			return got.Problems["m"] == 1 && got.OffsetSyncAge["m"] > 10
		})
	})
}
