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

func selecting(topics string) func(*wire.MirrorSettings) {
	return func(s *wire.MirrorSettings) { s.Topics = topics }
}

func reportsNote(text string) func(*wire.MirrorStatus) bool {
	return func(s *wire.MirrorStatus) bool { return strings.Contains(fmt.Sprint(s.Notes), text) }
}

// copyWithSibling waits until a new mirror named "sibling" has copied a topic.
func copyWithSibling(m scriptedMirror, topic string) *groupMirror {
	m.create(func(s *wire.MirrorSettings) { s.Name, s.Topics = "sibling", topic })
	m.await("the sibling's copy", func() bool {
		status, err := m.admin.Mirror(m.t.Context(), "sibling")
		return err == nil && len(status.Topics) == 1 && status.Topics[0].Synced != 0
	})
	return newGroupMirror(m.mirrorFixture)
}

// wantMissing waits until the topic "t" is a problem, and checks that it blocks the promotion of the whole mirror.
func wantMissing(m *groupMirror, why string) {
	m.t.Helper()
	if got := m.awaitMirror(why, reportsProblem(why)).Missing; len(got) != 1 || got[0].Name != "t" || !strings.Contains(got[0].Reason, why) {
		m.t.Errorf("missing: %+v, want t with %q", got, why)
	}
	m.wantError(errorOf(m.admin.PromoteMirror(m.t.Context(), "m", client.PromoteMirrorOptions{})), why)
}

func TestOverlappingMirrorsLeaveNoGroupBehind(t *testing.T) {
	withScriptedSource(t, "until the first selects them", func(t *testing.T, s scriptedMirror) {
		m := copyWithSibling(s, "t")
		selectGroups := func(groups, excluded string) {
			m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) {
				s.Name, s.Topics, s.Groups, s.ExcludeGroups = "sibling", "t", groups, excluded
			})))
		}
		s.source.CreateTopic("u", 1)
		m.create()
		for _, patterns := range [][2]string{{"search", ""}, {"", ""}, {".*", "billing"}} {
			selectGroups(patterns[0], patterns[1])
			wantMissing(m, "it belongs to mirror sibling")
			m.wantError(errorOf(m.admin.PromoteMirror(t.Context(), "sibling", client.PromoteMirrorOptions{})), "extend --groups of mirror sibling")
		}
		selectGroups("search|billing", "")
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeTopics = "t" })))
		awaitProblems(m.mirrorFixture)
		m.await("the sibling's promotion", func() bool {
			return errorOf(m.admin.PromoteMirror(t.Context(), "sibling", client.PromoteMirrorOptions{})) == nil
		})
	})
}

func TestSecondMirrorSkipsTheTopicsOfTheFirst(t *testing.T) {
	withScriptedSource(t, "at each stage", func(t *testing.T, s scriptedMirror) {
		m := copyWithSibling(s, "t")
		s.source.CreateTopic("u", 1)
		m.create()
		wantMissing(m, "it belongs to mirror sibling")
		m.promote("u")
		m.mustReply(m.admin.FailOverMirror(t.Context(), "sibling"))
		wantMissing(m, "promoted earlier")
		m.must(m.admin.DeleteMirror(t.Context(), "sibling"))
		wantMissing(m, "promoted earlier")
		m.must(m.admin.UpdateTopic(t.Context(), metadata.KafkaStream, "t", "renamed", nil))
		wantMissing(m, "--exclude-topics of mirror m")
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeTopics = "t" })))
		m.mustReply(m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
		awaitProblems(m.mirrorFixture)
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings()))
		m.must(m.admin.DeleteTopic(t.Context(), metadata.KafkaStream, "renamed")) // as for a failback
		m.awaitSynced("t")
	})
}

func TestMirrorAdvisesDeletingOnlyAnEmptyTopic(t *testing.T) {
	withScriptedSource(t, "until its first record", func(t *testing.T, m scriptedMirror) {
		m.must(m.running[1].CreateTopic(t.Context(), "t", 1))
		m.create()
		awaitProblems(m.mirrorFixture, "delete")
		m.produce(m.producer(1), "local")
		awaitProblems(m.mirrorFixture, "rename that topic")
		if status, err := m.admin.Mirror(t.Context(), "m"); err != nil || strings.Contains(fmt.Sprint(status), "delete") {
			t.Errorf("got %+v, %v", status, err)
		}
	})
}

func TestMirrorReportsASplitTopic(t *testing.T) {
	withScriptedSource(t, "until it is excluded", func(t *testing.T, s scriptedMirror) {
		s.source.CreateTopic("audit", 1)
		m := copyWithSibling(s, "t")
		m.create(selecting("u"))
		m.must(m.running[1].CreateTopic(t.Context(), "audit", 1))
		awaitProblems(m.mirrorFixture, "topic audit: it exists in both clusters")
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(selecting("u"), func(s *wire.MirrorSettings) { s.ExcludeTopics = "audit" })))
		awaitProblems(m.mirrorFixture)
		m.awaitMirror("the note", reportsNote("audit: in both clusters"))
	})
}

func TestImportSkipsTheDenyOfAPromotion(t *testing.T) {
	withScriptedSource(t, "also once the mirror is deleted", func(t *testing.T, m scriptedMirror) {
		deny := func(topic, user string) wire.ACL {
			a := allowRead(topic, user)
			a.Operation, a.Permission = "WRITE", "DENY"
			return a
		}
		exported := []wire.ACL{deny("t", "*"), deny("t", "ann"), deny("u", "*")}
		want := func(dryRun bool, created, skipped uint32) {
			t.Helper()
			got, err := m.admin.ImportACLs(t.Context(), wire.CreateACLs{ACLs: exported, DryRun: dryRun})
			if err != nil || got.Count != created || got.Skipped != skipped || strings.HasSuffix(got.Note, ": t") != (skipped > 0) {
				t.Errorf("got %+v, %v; want %d created and %d skipped", got, err, created, skipped)
			}
		}
		m.copyAll()
		want(true, 3, 0)
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		want(true, 2, 1)
		m.must(m.admin.DeleteMirror(t.Context(), "m"))
		want(false, 2, 1)
		wantPrincipals(m, "User:ann", "User:*")
		m.mustReply(m.admin.CreateACLs(t.Context(), wire.CreateACLs{ACLs: exported, Lenient: true})) // as a restore does
		want(false, 0, 0)
	})
}

func TestOffsetsWaitForTheOutputInASibling(t *testing.T) {
	for name, release := range map[string]func(*groupMirror, *sourcetest.Transaction){
		"until it is copied":          func(_ *groupMirror, output *sourcetest.Transaction) { output.Commit() },
		"until the sibling is paused": func(m *groupMirror, _ *sourcetest.Transaction) { m.must(m.admin.PauseMirror(m.t.Context(), "sibling")) },
	} {
		withScriptedSource(t, name, func(t *testing.T, s scriptedMirror) {
			s.source.CreateTopic("sink", 1)
			copyWithSibling(s, "sink")
			m := copyGroup(s)
			m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(selecting("t"))))
			output := s.source.Partition("sink", 0).Begin(sourcetest.Record{Value: "undecided"})
			s.source.Commit("g", "t", 0, 2)
			s.source.Commit("moving", "t", 0, 2)
			const why = "mirror sibling of the same source: sink/0 is copied up to offset 0"
			m.awaitMirror("a waiting round", reportsProblem(why))
			m.wantError(errorOf(m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})), why)
			awaitAdmitted(m, "moving")
			m.wantOffset("g", 1)
			release(m, output)
			m.awaitRound()
			m.wantOffset("g", 2)
		})
	}
}

func TestOutageAdmitsAGroupOnlyToTopicsThatItHasRead(t *testing.T) {
	withScriptedSource(t, "restart", func(t *testing.T, s scriptedMirror) {
		runSecondService(s)
		m := copyGroup(s)
		m.commitAt(1, "g", "t", 2)
		s.source.Hang(true)
		m.target.want("the second service", subscribe(m, "second", 0, "u").ErrorCode, kerr.CoordinatorLoadInProgress)
		var epoch int32
		var assigned []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic
		heartbeat := func() int {
			reply := subscribe(m, "first", epoch, "t", "u")
			m.target.want("heartbeat", reply.ErrorCode, nil)
			if epoch = reply.MemberEpoch; reply.Assignment != nil {
				assigned = reply.Assignment.Topics
			}
			return len(assigned)
		}
		for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(time.Second) {
			if heartbeat() != 1 || m.running[1].Catalog().KafkaTopicByID(assigned[0].TopicID) != localTopic(m.mirrorFixture) {
				t.Fatalf("assigned %v, want only t", assigned)
			}
		}
		s.source.SetMembers("g", 0)
		s.source.Hang(false)
		m.target.eventually("the handover", func() bool { return heartbeat() == 2 })
	})
}

func TestMirrorWarnsOfFactorTwo(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startGroupMirror(f, 3)
		m.create()
		m.awaitSynced("t")
		for _, factor := range []uint32{2, 3} {
			options := wire.Options{}.Set(metadata.OptReplicationFactor, wire.Uint32Value(factor))
			m.must(m.admin.UpdateTopic(t.Context(), metadata.KafkaStream, "t", "t", options))
			if status := m.awaitRound(); reportsNote("replication factor 2 (t)")(status) != (factor == 2) || len(status.Problems) > 0 {
				t.Errorf("with factor %d: notes %q, problems %q", factor, status.Notes, status.Problems)
			}
		}
	})
}
