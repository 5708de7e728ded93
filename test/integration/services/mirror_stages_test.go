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

func selecting(topics string) func(*wire.MirrorSettings) {
	return func(s *wire.MirrorSettings) { s.Topics = topics }
}

func reportsNote(text string) func(*wire.MirrorStatus) bool {
	return func(s *wire.MirrorStatus) bool { return strings.Contains(fmt.Sprint(s.Notes), text) }
}

// copyWithSibling waits until a new mirror named "sibling" has copied a topic.
func copyWithSibling(m fleet.ScriptedMirror, topic string) *fleet.GroupMirror {
	m.Create(func(s *wire.MirrorSettings) { s.Name, s.Topics = "sibling", topic })
	m.Await("the sibling's copy", func() bool {
		status, err := m.Admin.Mirror(m.T.Context(), "sibling")
		return err == nil && len(status.Topics) == 1 && status.Topics[0].Synced != 0
	})
	return fleet.NewGroupMirror(m.MirrorFixture)
}

// wantMissing waits until the topic "t" is a problem, and checks that it blocks the promotion of the whole mirror.
func wantMissing(m *fleet.GroupMirror, why string) {
	m.T.Helper()
	if got := m.AwaitMirror(why, reportsProblem(why)).Missing; len(got) != 1 || got[0].Name != "t" || !strings.Contains(got[0].Reason, why) {
		m.T.Errorf("missing: %+v, want t with %q", got, why)
	}
	m.WantError(fleet.ErrorOf(m.Admin.PromoteMirror(m.T.Context(), "m", client.PromoteMirrorOptions{})), why)
}

func TestOverlappingMirrorsLeaveNoGroupBehind(t *testing.T) {
	fleet.WithScriptedSource(t, "until the first selects them", func(t *testing.T, s fleet.ScriptedMirror) {
		m := copyWithSibling(s, "t")
		selectGroups := func(groups, excluded string) {
			m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) {
				s.Name, s.Topics, s.Groups, s.ExcludeGroups = "sibling", "t", groups, excluded
			})))
		}
		s.Source.CreateTopic("u", 1)
		m.Create()
		for _, patterns := range [][2]string{{"search", ""}, {"", ""}, {".*", "billing"}} {
			selectGroups(patterns[0], patterns[1])
			wantMissing(m, "it belongs to mirror sibling")
			m.WantError(fleet.ErrorOf(m.Admin.PromoteMirror(t.Context(), "sibling", client.PromoteMirrorOptions{})),
				"extend --groups of mirror sibling")
		}
		selectGroups("search|billing", "")
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeTopics = "t" })))
		awaitProblems(m.MirrorFixture)
		m.Await("the sibling's promotion", func() bool {
			return fleet.ErrorOf(m.Admin.PromoteMirror(t.Context(), "sibling", client.PromoteMirrorOptions{})) == nil
		})
	})
}

func TestSecondMirrorSkipsTheTopicsOfTheFirst(t *testing.T) {
	fleet.WithScriptedSource(t, "at each stage", func(t *testing.T, s fleet.ScriptedMirror) {
		m := copyWithSibling(s, "t")
		s.Source.CreateTopic("u", 1)
		m.Create()
		wantMissing(m, "it belongs to mirror sibling")
		m.Promote("u")
		m.MustReply(m.Admin.FailOverMirror(t.Context(), "sibling"))
		wantMissing(m, "promoted earlier")
		m.Must(m.Admin.DeleteMirror(t.Context(), "sibling"))
		wantMissing(m, "promoted earlier")
		m.Must(m.Admin.UpdateTopic(t.Context(), metadata.KafkaStream, "t", "renamed", nil))
		wantMissing(m, "--exclude-topics of mirror m")
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeTopics = "t" })))
		m.MustReply(m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
		awaitProblems(m.MirrorFixture)
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings()))
		m.Must(m.Admin.DeleteTopic(t.Context(), metadata.KafkaStream, "renamed")) // as for a failback
		m.AwaitSynced("t")
	})
}

func TestMirrorAdvisesDeletingOnlyAnEmptyTopic(t *testing.T) {
	fleet.WithScriptedSource(t, "until its first record", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Must(m.Running[1].CreateTopic(t.Context(), "t", 1))
		m.Create()
		awaitProblems(m.MirrorFixture, "delete")
		m.Produce(m.Producer(1), "local")
		awaitProblems(m.MirrorFixture, "rename that topic")
		if status, err := m.Admin.Mirror(t.Context(), "m"); err != nil || strings.Contains(fmt.Sprint(status), "delete") {
			t.Errorf("got %+v, %v", status, err)
		}
	})
}

func TestMirrorReportsASplitTopic(t *testing.T) {
	fleet.WithScriptedSource(t, "until it is excluded", func(t *testing.T, s fleet.ScriptedMirror) {
		s.Source.CreateTopic("audit", 1)
		m := copyWithSibling(s, "t")
		m.Create(selecting("u"))
		m.Must(m.Running[1].CreateTopic(t.Context(), "audit", 1))
		awaitProblems(m.MirrorFixture, "topic audit: it exists in both clusters")
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(selecting("u"), func(s *wire.MirrorSettings) {
			s.ExcludeTopics = "audit"
		})))
		awaitProblems(m.MirrorFixture)
		m.AwaitMirror("the note", reportsNote("audit: in both clusters"))
	})
}

func TestImportSkipsTheDenyOfAPromotion(t *testing.T) {
	fleet.WithScriptedSource(t, "also once the mirror is deleted", func(t *testing.T, m fleet.ScriptedMirror) {
		deny := func(topic, user string) wire.ACL {
			a := allowRead(topic, user)
			a.Operation, a.Permission = "WRITE", "DENY"
			return a
		}
		exported := []wire.ACL{deny("t", "*"), deny("t", "ann"), deny("u", "*")}
		want := func(dryRun bool, created, skipped uint32) {
			t.Helper()
			got, err := m.Admin.ImportACLs(t.Context(), wire.CreateACLs{ACLs: exported, DryRun: dryRun})
			if err != nil || got.Count != created || got.Skipped != skipped || strings.HasSuffix(got.Note, ": t") != (skipped > 0) {
				t.Errorf("got %+v, %v; want %d created and %d skipped", got, err, created, skipped)
			}
		}
		m.CopyAll()
		want(true, 3, 0)
		m.MustReply(m.Admin.FailOverMirror(t.Context(), "m"))
		want(true, 2, 1)
		m.Must(m.Admin.DeleteMirror(t.Context(), "m"))
		want(false, 2, 1)
		wantPrincipals(m, "User:ann", "User:*")
		m.MustReply(m.Admin.CreateACLs(t.Context(), wire.CreateACLs{ACLs: exported, Lenient: true})) // as a restore does
		want(false, 0, 0)
	})
}

func TestOffsetsWaitForTheOutputInASibling(t *testing.T) {
	for name, release := range map[string]func(*fleet.GroupMirror, *sourcetest.Transaction){
		"until it is copied": func(_ *fleet.GroupMirror, output *sourcetest.Transaction) { output.Commit() },
		"until the sibling is paused": func(m *fleet.GroupMirror, _ *sourcetest.Transaction) {
			m.Must(m.Admin.PauseMirror(m.T.Context(), "sibling"))
		},
	} {
		fleet.WithScriptedSource(t, name, func(t *testing.T, s fleet.ScriptedMirror) {
			s.Source.CreateTopic("sink", 1)
			copyWithSibling(s, "sink")
			m := copyGroup(s)
			m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(selecting("t"))))
			output := s.Source.Partition("sink", 0).Begin(sourcetest.Record{Value: "undecided"})
			s.Source.Commit("g", "t", 0, 2)
			s.Source.Commit("moving", "t", 0, 2)
			const why = "mirror sibling of the same source: sink/0 is copied up to offset 0"
			m.AwaitMirror("a waiting round", reportsProblem(why))
			m.WantError(fleet.ErrorOf(m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})), why)
			awaitAdmitted(m, "moving")
			m.WantOffset("g", 1)
			release(m, output)
			m.AwaitRound()
			m.WantOffset("g", 2)
		})
	}
}

func TestOutageAdmitsAGroupOnlyToTopicsThatItHasRead(t *testing.T) {
	fleet.WithScriptedSource(t, "restart", func(t *testing.T, s fleet.ScriptedMirror) {
		runSecondService(s)
		m := copyGroup(s)
		m.CommitAt(1, "g", "t", 2)
		s.Source.Hang(true)
		m.Target.Want("the second service", subscribe(m, "second", 0, "u").ErrorCode, kerr.CoordinatorLoadInProgress)
		var epoch int32
		var assigned []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic
		heartbeat := func() int {
			reply := subscribe(m, "first", epoch, "t", "u")
			m.Target.Want("heartbeat", reply.ErrorCode, nil)
			if epoch = reply.MemberEpoch; reply.Assignment != nil {
				assigned = reply.Assignment.Topics
			}
			return len(assigned)
		}
		for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(time.Second) {
			if heartbeat() != 1 || m.Running[1].Catalog().KafkaTopicByID(assigned[0].TopicID) != localTopic(m.MirrorFixture) {
				t.Fatalf("assigned %v, want only t", assigned)
			}
		}
		s.Source.SetMembers("g", 0)
		s.Source.Hang(false)
		m.Target.Eventually("the handover", func() bool { return heartbeat() == 2 })
	})
}

func TestMirrorWarnsOfFactorTwo(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m := startGroupMirror(f, 3)
		m.Create()
		m.AwaitSynced("t")
		for _, factor := range []uint32{2, 3} {
			options := wire.Options{}.Set(metadata.OptReplicationFactor, wire.Uint32Value(factor))
			m.Must(m.Admin.UpdateTopic(t.Context(), metadata.KafkaStream, "t", "t", options))
			if status := m.AwaitRound(); reportsNote("replication factor 2 (t)")(status) != (factor == 2) || len(status.Problems) > 0 {
				t.Errorf("with factor %d: notes %q, problems %q", factor, status.Notes, status.Problems)
			}
		}
	})
}
