package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// wantBlocker expects a text in the refusal of a promotion, and then in the status of "t".
func wantBlocker(m *fleet.GroupMirror, text string) {
	m.T.Helper()
	m.WantError(fleet.ErrorOf(m.Admin.PromoteMirror(m.T.Context(), "m", client.PromoteMirrorOptions{})), text)
	m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(fmt.Sprint(t.Blockers), text) })
}

func awaitAdmitted(m *fleet.GroupMirror, group string) {
	m.T.Helper()
	m.Target.Eventually("the handover", func() bool { return fleet.HeartbeatAt(m.Target, group, "t", 0) == 0 })
}

func TestGroupGoesBackAndMovesAgain(t *testing.T) {
	fleet.WithScriptedSource(t, "twice", func(_ *testing.T, s fleet.ScriptedMirror) {
		s.Append("c", "d")
		m := copyGroup(s)
		m.CommitAt(1, "g", "t", 2)
		s.Source.SetMembers("g", 1, "t")
		m.WantHeld("g", "t")
		s.Source.Commit("g", "t", 0, 3)
		s.Source.SetMembers("g", 0)
		awaitAdmitted(m, "g")
		m.WantOffset("g", 3)

		s.Source.Commit("g", "t", 0, 4)
		wantBlocker(m, `group "g": it has been used here, and has later offsets at the source`)
		m.Target.Want("leave", fleet.HeartbeatAt(m.Target, "g", "t", -1), nil)
		m.Promote("t")
		m.WantOffset("g", 4)
	})
	fleet.WithScriptedSource(t, "a moved group restarts without the source", func(_ *testing.T, s fleet.ScriptedMirror) {
		m := copyGroup(s)
		m.CommitAt(1, "g", "t", 2)
		s.Source.Hang(true)
		m.WantAdmitted("g", "t")
	})
}

func TestReaderWithoutMembersBlocksAPromotion(t *testing.T) {
	fleet.WithScriptedSource(t, "assigned partitions", func(_ *testing.T, s fleet.ScriptedMirror) {
		m := copyGroup(s)
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		s.Source.Commit("g", "t", 0, 2)
		wantBlocker(m, `group "g" has committed at the source in the last 30s`)
		s.Unobserved(func() {})
		wantBlocker(m, "a new metadata leader must watch the source's commits")
		m.Promote("t")
	})
	fleet.WithScriptedSource(t, "the last commit of a member does not", func(t *testing.T, s fleet.ScriptedMirror) {
		m := copyGroup(s)
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		s.Source.SetMembers("g", 1, "t")
		wantBlocker(m, `group "g" has members at the source`)
		s.Source.Commit("g", "t", 0, 2)
		s.Source.SetMembers("g", 0)
		m.MustReply(m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
		m.WantOffset("g", 2)
	})
}

func TestIggyConsumerThatWentBackBlocksAPromotion(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m, ctx, consumer := startGroupMirror(f, 1), t.Context(), wire.SingleConsumer(wire.Name("c"))
		m.Create()
		m.AwaitSynced("t")
		m.AwaitRound()
		m.Must(m.Admin.StoreConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0, 0))
		m.Must(f.Connect(fleet.SourceMachine).StoreConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0, 2))
		wantBlocker(m, `consumer "c" has committed at the source`)
		wantBlocker(m, `consumer "c": it has been used here, and has a later offset at the source`)
		m.Must(m.Admin.DeleteConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0))
		m.Promote("t")
		if got, err := m.Admin.ConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0); err != nil || got.StoredOffset != 2 {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}

func TestHandoverIgnoresOpenTransactions(t *testing.T) {
	fleet.WithScriptedSource(t, "in another topic", func(_ *testing.T, s fleet.ScriptedMirror) {
		s.Source.CreateTopic("sink", 1)
		m := copyGroup(s)
		first := s.Source.Partition("sink", 0).Begin(sourcetest.Record{Value: "undecided"})
		m.AwaitMirror("a waiting round", reportsProblem("sink/0 is copied up to offset 0"))
		s.Source.Partition("sink", 0).Begin(sourcetest.Record{Value: "undecided"})
		s.Source.Commit("g", "t", 0, 2)
		s.Source.Commit("stays", "t", 0, 2)
		awaitAdmitted(m, "g")
		m.WantOffset("stays", -1)
		m.Target.Want("leave", fleet.HeartbeatAt(m.Target, "g", "t", -1), nil)
		first.Commit()
		time.Sleep(15 * time.Second) // three rounds, in which the waiting one must not bring its older offset back
		m.WantOffset("g", 2)
	})
	fleet.WithScriptedSource(t, "that the group has read past", func(_ *testing.T, s fleet.ScriptedMirror) {
		m := copyGroup(s)
		s.Log.Begin(sourcetest.Record{Value: "undecided"})
		s.Source.Commit("g", "t", 0, 3)
		awaitAdmitted(m, "g")
		m.WantOffset("g", 2)
	})
}

func TestGroupWithAnEmptyID(t *testing.T) {
	fleet.WithScriptedSource(t, "is named with its remedy", func(t *testing.T, s fleet.ScriptedMirror) {
		s.Source.Commit("", "t", 0, 1)
		m := copyGroup(s)
		if groups := m.AwaitRound().Groups; len(groups) != 1 || groups[0].Pending {
			t.Errorf("groups %+v", groups)
		}
		wantBlocker(m, "add '^$' to --exclude-groups of the mirror")
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeGroups = "^$" })))
		m.Promote("t")
	})
}

func TestSchemaRegistryRunsInOneCluster(t *testing.T) {
	fleet.WithScriptedSource(t, "rolling restart", func(t *testing.T, s fleet.ScriptedMirror) {
		s.Source.SetGroupType("registry", "sr", nil)
		s.Source.SetMembers("registry", 1)
		m := copyGroup(s)
		if groups := m.AwaitRound().Groups; len(groups) != 2 || groups[1].SourceMembers != 1 || groups[1].Pending {
			t.Errorf("groups %+v", groups)
		}
		wantBlocker(m, `group "registry" of type "sr" has members at the source`)
		join := func() int16 {
			req := &kmsg.JoinGroupRequest{
				Version: 5, Group: "registry", ProtocolType: "sr", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "v0"}},
			}
			code := func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode }
			return code(fleet.Routed(m.Target, m.Target.Coordinator(fleet.GroupKey, req.Group), req, code))
		}
		m.Target.Want("join", join(), kerr.CoordinatorLoadInProgress)
		s.Source.SetMembers("registry", 0)
		m.Target.Eventually("the handover", func() bool { return join() == kerr.MemberIDRequired.Code })
		m.Promote("t")
	})
}
