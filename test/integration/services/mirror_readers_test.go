package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// wantBlocker expects a text in the refusal of a promotion, and then in the status of "t".
func wantBlocker(m *groupMirror, text string) {
	m.t.Helper()
	m.wantError(errorOf(m.admin.PromoteMirror(m.t.Context(), "m", client.PromoteMirrorOptions{})), text)
	m.awaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(fmt.Sprint(t.Blockers), text) })
}

func awaitAdmitted(m *groupMirror, group string) {
	m.t.Helper()
	m.target.eventually("the handover", func() bool { return heartbeatAt(m.target, group, "t", 0) == 0 })
}

func TestGroupGoesBackAndMovesAgain(t *testing.T) {
	withScriptedSource(t, "twice", func(_ *testing.T, s scriptedMirror) {
		s.append("c", "d")
		m := copyGroup(s)
		m.commitAt(1, "g", "t", 2)
		s.source.SetMembers("g", 1, "t")
		m.wantHeld("g", "t")
		s.source.Commit("g", "t", 0, 3)
		s.source.SetMembers("g", 0)
		awaitAdmitted(m, "g")
		m.wantOffset("g", 3)

		s.source.Commit("g", "t", 0, 4)
		wantBlocker(m, `group "g": it has been used here, and has later offsets at the source`)
		m.target.want("leave", heartbeatAt(m.target, "g", "t", -1), nil)
		m.promote("t")
		m.wantOffset("g", 4)
	})
	withScriptedSource(t, "a moved group restarts without the source", func(_ *testing.T, s scriptedMirror) {
		m := copyGroup(s)
		m.commitAt(1, "g", "t", 2)
		s.source.Hang(true)
		m.wantAdmitted("g", "t")
	})
}

func TestReaderWithoutMembersBlocksAPromotion(t *testing.T) {
	withScriptedSource(t, "assigned partitions", func(_ *testing.T, s scriptedMirror) {
		m := copyGroup(s)
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		s.source.Commit("g", "t", 0, 2)
		wantBlocker(m, `group "g" has committed at the source in the last 30s`)
		s.unobserved(func() {})
		wantBlocker(m, "a new metadata leader must watch the source's commits")
		m.promote("t")
	})
	withScriptedSource(t, "the last commit of a member does not", func(t *testing.T, s scriptedMirror) {
		m := copyGroup(s)
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		s.source.SetMembers("g", 1, "t")
		wantBlocker(m, `group "g" has members at the source`)
		s.source.Commit("g", "t", 0, 2)
		s.source.SetMembers("g", 0)
		m.mustReply(m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
		m.wantOffset("g", 2)
	})
}

func TestIggyConsumerThatWentBackBlocksAPromotion(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx, consumer := startGroupMirror(f, 1), t.Context(), wire.SingleConsumer(wire.Name("c"))
		m.create()
		m.awaitSynced("t")
		m.awaitRound()
		m.must(m.admin.StoreConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0, 0))
		m.must(f.connect(sourceMachine).StoreConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0, 2))
		wantBlocker(m, `consumer "c" has committed at the source`)
		wantBlocker(m, `consumer "c": it has been used here, and has a later offset at the source`)
		m.must(m.admin.DeleteConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0))
		m.promote("t")
		if got, err := m.admin.ConsumerOffset(ctx, consumer, metadata.KafkaStream, "t", 0); err != nil || got.StoredOffset != 2 {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}

func TestHandoverIgnoresOpenTransactions(t *testing.T) {
	withScriptedSource(t, "in another topic", func(_ *testing.T, s scriptedMirror) {
		s.source.CreateTopic("sink", 1)
		m := copyGroup(s)
		first := s.source.Partition("sink", 0).Begin(sourcetest.Record{Value: "undecided"})
		m.awaitMirror("a waiting round", reportsProblem("sink/0 is copied up to offset 0"))
		s.source.Partition("sink", 0).Begin(sourcetest.Record{Value: "undecided"})
		s.source.Commit("g", "t", 0, 2)
		s.source.Commit("stays", "t", 0, 2)
		awaitAdmitted(m, "g")
		m.wantOffset("stays", -1)
		m.target.want("leave", heartbeatAt(m.target, "g", "t", -1), nil)
		first.Commit()
		time.Sleep(15 * time.Second) // three rounds, in which the waiting one must not bring its older offset back
		m.wantOffset("g", 2)
	})
	withScriptedSource(t, "that the group has read past", func(_ *testing.T, s scriptedMirror) {
		m := copyGroup(s)
		s.log.Begin(sourcetest.Record{Value: "undecided"})
		s.source.Commit("g", "t", 0, 3)
		awaitAdmitted(m, "g")
		m.wantOffset("g", 2)
	})
}

func TestGroupWithAnEmptyID(t *testing.T) {
	withScriptedSource(t, "is named with its remedy", func(t *testing.T, s scriptedMirror) {
		s.source.Commit("", "t", 0, 1)
		m := copyGroup(s)
		if groups := m.awaitRound().Groups; len(groups) != 1 || groups[0].Pending {
			t.Errorf("groups %+v", groups)
		}
		wantBlocker(m, "add '^$' to --exclude-groups of the mirror")
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeGroups = "^$" })))
		m.promote("t")
	})
}

func TestSchemaRegistryRunsInOneCluster(t *testing.T) {
	withScriptedSource(t, "rolling restart", func(t *testing.T, s scriptedMirror) {
		s.source.SetGroupType("registry", "sr", nil)
		s.source.SetMembers("registry", 1)
		m := copyGroup(s)
		if groups := m.awaitRound().Groups; len(groups) != 2 || groups[1].SourceMembers != 1 || groups[1].Pending {
			t.Errorf("groups %+v", groups)
		}
		wantBlocker(m, `group "registry" of type "sr" has members at the source`)
		join := func() int16 {
			req := &kmsg.JoinGroupRequest{
				Version: 5, Group: "registry", ProtocolType: "sr", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "v0"}},
			}
			code := func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode }
			return code(routed(m.target, m.target.coordinator(groupKey, req.Group), req, code))
		}
		m.target.want("join", join(), kerr.CoordinatorLoadInProgress)
		s.source.SetMembers("registry", 0)
		m.target.eventually("the handover", func() bool { return join() == kerr.MemberIDRequired.Code })
		m.promote("t")
	})
}
