package services

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// Copied offsets would turn the name into that of a consumer group, which share consumers cannot join.
func TestMirrorCopiesNoGroupWithTheNameOfAQueue(t *testing.T) {
	fleet.WithScriptedSource(t, "the queue is older", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		m.Must(m.Admin.CreateQueue(t.Context(), metadata.KafkaStream, "t", "q", client.QueueConfig{}))
		m.Source.Commit("q", "t", 0, 1)
		const cause = "a queue in this cluster has its name"
		awaitProblems(m.MirrorFixture, cause)

		worker := m.KafkaClient(1, kgo.ShareGroup("q"), kgo.ConsumeTopics("t"))
		defer worker.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if fetches := worker.PollFetches(ctx); fetches.NumRecords() != 2 {
			t.Fatalf("a share consumer got %d records: %v", fetches.NumRecords(), fetches.Err())
		}
		status, err := m.Admin.Mirror(t.Context(), "m")
		if m.Must(err); !slices.ContainsFunc(status.Problems, func(p string) bool { return strings.Contains(p, cause) }) {
			t.Errorf("the problems are %q", status.Problems)
		}
		if len(status.Groups) != 1 || !status.Groups[0].Pending {
			t.Errorf("the group is not reported as pending: %+v", status.Groups)
		}
		wantBlocker(fleet.NewGroupMirror(m.MirrorFixture), cause)
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeGroups = "q" })))
		m.Promote("t")
	})
}

func TestQueueHoldsRetentionOnlyInAMirrorWithItsOwn(t *testing.T) {
	wantFirst := func(m fleet.ScriptedMirror, offset uint64) {
		m.Must(m.Admin.CreateQueue(m.T.Context(), metadata.KafkaStream, "t", "q", client.QueueConfig{}))
		m.Log.Trim(1)
		time.Sleep(130 * time.Second) // two checks of retention
		if got, err := m.Admin.Queue(metadata.KafkaStream, "t", "q").Receive(m.T.Context(), 1, 0); len(got) != 1 || got[0].Offset != offset {
			m.T.Errorf("got %v, %v; want offset %d", got, err, offset)
		}
	}
	fleet.WithScriptedSource(t, "the source's retention", func(_ *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		wantFirst(m, 1)
	})
	fleet.WithScriptedSource(t, "its own retention", func(_ *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll(overriding("retention.ms", "30000"))
		wantFirst(m, 0)
	})
}
