package server

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Copied offsets would turn the name into that of a consumer group, which share consumers cannot join.
func TestMirrorCopiesNoGroupWithTheNameOfAQueue(t *testing.T) {
	withScriptedSource(t, "the queue is older", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		m.must(m.admin.CreateQueue(t.Context(), metadata.KafkaStream, "t", "q", client.QueueConfig{}))
		m.source.Commit("q", "t", 0, 1)
		const cause = "a queue in this cluster has its name"
		awaitProblems(m.mirrorFixture, cause)

		worker := m.kafkaClient(1, kgo.ShareGroup("q"), kgo.ConsumeTopics("t"))
		defer worker.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if fetches := worker.PollFetches(ctx); fetches.NumRecords() != 2 {
			t.Fatalf("a share consumer got %d records: %v", fetches.NumRecords(), fetches.Err())
		}
		status, err := m.admin.Mirror(t.Context(), "m")
		if m.must(err); !slices.ContainsFunc(status.Problems, func(p string) bool { return strings.Contains(p, cause) }) {
			t.Errorf("the problems are %q", status.Problems)
		}
		if len(status.Groups) != 1 || !status.Groups[0].Pending {
			t.Errorf("the group is not reported as pending: %+v", status.Groups)
		}
		wantBlocker(newGroupMirror(m.mirrorFixture), cause)
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeGroups = "q" })))
		m.promote("t")
	})
}

func TestQueueHoldsRetentionOnlyInAMirrorWithItsOwn(t *testing.T) {
	wantFirst := func(m scriptedMirror, offset uint64) {
		m.must(m.admin.CreateQueue(m.t.Context(), metadata.KafkaStream, "t", "q", client.QueueConfig{}))
		m.log.Trim(1)
		time.Sleep(130 * time.Second) // two checks of retention
		if got, err := m.admin.Queue(metadata.KafkaStream, "t", "q").Receive(m.t.Context(), 1, 0); len(got) != 1 || got[0].Offset != offset {
			m.t.Errorf("got %v, %v; want offset %d", got, err, offset)
		}
	}
	withScriptedSource(t, "the source's retention", func(_ *testing.T, m scriptedMirror) {
		m.copyAll()
		wantFirst(m, 1)
	})
	withScriptedSource(t, "its own retention", func(_ *testing.T, m scriptedMirror) {
		m.copyAll(overriding("retention.ms", "30000"))
		wantFirst(m, 0)
	})
}
