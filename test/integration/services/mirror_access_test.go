package server

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

func allowRead(topic, user string) wire.ACL {
	return wire.ACL{
		ResourceType: "TOPIC", PatternType: "LITERAL", Name: topic, Principal: "User:" + user, Host: "*", Operation: "READ", Permission: "ALLOW",
	}
}

func allowReadAtSource(topic, user string) sourcetest.ACL {
	return sourcetest.TopicACL(topic, "User:"+user, kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow)
}

// certificateReads reports whether a certificate with a user's name may read a topic of the target.
func certificateReads(m *mirrorFixture, user, topic string) bool {
	who, err := m.running[1].Broker.ExternalIdentity(m.t.Context(), user)
	m.must(err)
	cat := m.running[1].Catalog()
	return cat.Authorize(metadata.Subject{User: who.User}, metadata.ActionPoll, cat.KafkaTopicResource(topic)).Allowed()
}

func awaitReads(m *mirrorFixture, user, topic string, want bool) {
	m.t.Helper()
	m.await(fmt.Sprintf("%s reads %s: %t", user, topic, want), func() bool { return certificateReads(m, user, topic) == want })
}

func TestDeactivationHoldsOnAStandby(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startMirrorTarget(f, 1), t.Context()
		m.startWhippetSource()
		source := f.connect(sourceMachine)
		m.mustReply(source.CreateACLs(ctx, wire.CreateACLs{ACLs: []wire.ACL{allowRead("t", "*")}}))
		for _, user := range []string{"CN=deleted", "CN=back"} {
			m.mustReply(source.CreateUser(ctx, wire.CreateUser{Username: user, Status: wire.UserInactive}))
		}
		m.create(copyingACLs)
		m.awaitSynced("t")
		if certificateReads(m, "CN=back", "t") || !certificateReads(m, "CN=other", "t") {
			t.Error("the standby does not deny exactly the inactive users")
		}
		m.must(source.DeleteUser(ctx, "CN=deleted"))
		m.must(source.UpdateUser(ctx, "CN=back", nil, new(wire.UserActive)))
		awaitReads(m, "CN=back", "t", true)
		m.mustReply(m.admin.FailOverMirror(ctx, "m"))
		m.must(m.admin.DeleteMirror(ctx, "m"))
		if certificateReads(m, "CN=deleted", "t") {
			t.Error("deleting the user or the mirror has lifted the revocation")
		}
	})
}

func TestImportedACLsFollowTheSource(t *testing.T) {
	withScriptedSource(t, "before and after the copy", func(t *testing.T, m scriptedMirror) {
		m.source.SetACLs(allowReadAtSource("t", "before"), allowReadAtSource("t", "after"), denyAtSource("t", "denied"))
		m.mustReply(m.admin.CreateACLs(t.Context(), wire.CreateACLs{ACLs: []wire.ACL{allowRead("t", "before")}, Lenient: true}))
		m.copyAll(copyingACLs)
		all, err := m.admin.ACLs(t.Context(), wire.ACL{})
		m.must(err)
		m.mustReply(m.admin.CreateACLs(t.Context(), wire.CreateACLs{ACLs: append(all, allowRead("t", "local")), Lenient: true}))
		m.source.SetACLs()
		awaitPass(m)
		wantPrincipals(m, "User:local")
	})
}

func TestRevokedACLStaysRevokedAfterAFailover(t *testing.T) {
	withScriptedSource(t, "new topics at the source", func(t *testing.T, m scriptedMirror) {
		m.source.SetACLs(allowReadAtSource(acl.Wildcard, "contractor"))
		m.copyAll(copyingACLs)
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		m.mustReply(m.admin.DeleteACLs(t.Context(), allowRead(acl.Wildcard, "contractor")))
		for _, name := range []string{"stray", "later"} {
			m.source.CreateTopic(name, 1)
			m.await(name, func() bool { return m.running[1].Catalog().KafkaTopic(name) != nil })
			if certificateReads(m.mirrorFixture, "contractor", "t") || !certificateReads(m.mirrorFixture, "contractor", name) {
				t.Errorf("the source's ACL must apply to %s from its creation, and not to the promoted topic", name)
			}
		}
		m.wantError(m.admin.DeleteMirror(t.Context(), "m"), "not promoted: stray, later.")
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		m.must(m.admin.DeleteMirror(t.Context(), "m"))
	})
}

func TestSecondMirrorLeavesPromotedTopicsAlone(t *testing.T) {
	withScriptedSource(t, "after the first is deleted", func(t *testing.T, m scriptedMirror) {
		m.copyAll(copyingACLs)
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		m.must(m.admin.DeleteMirror(t.Context(), "m"))
		m.source.CreateTopic("u", 1)
		m.source.SetACLs(denyAtSource("t", "*"), allowReadAtSource("t", "revoked"), allowReadAtSource(acl.Wildcard, "contractor"))
		m.create(copyingACLs, func(s *wire.MirrorSettings) { s.Topics = "u" })
		m.awaitSynced("u")
		if wantPrincipals(m, "User:contractor"); certificateReads(m.mirrorFixture, "contractor", "t") || !certificateReads(m.mirrorFixture, "contractor", "u") {
			t.Error("the wildcard must apply to the copied topic, and not to the promoted one")
		}
	})
}

func TestSecondMirrorRestoresNoRevokedGroupACL(t *testing.T) {
	for name, deleted := range map[string]bool{"the first is kept": false, "the first is deleted": true} {
		withScriptedSource(t, name, func(t *testing.T, m scriptedMirror) {
			atSource, here := allowReadAtSource("g", "revoked"), allowRead("g", "revoked")
			atSource.Resource, here.ResourceType = kmsg.ACLResourceTypeGroup, "GROUP"
			m.source.SetACLs(atSource)
			m.create(copyingACLs, func(s *wire.MirrorSettings) { s.Name, s.Topics = "first", "t" })
			m.await("the copy", func() bool { return m.running[1].Catalog().KafkaTopic("t") != nil })
			m.mustReply(m.admin.FailOverMirror(t.Context(), "first"))
			m.mustReply(m.admin.DeleteACLs(t.Context(), here))
			if deleted {
				m.must(m.admin.DeleteMirror(t.Context(), "first"))
			}
			m.source.CreateTopic("u", 1)
			m.create(copyingACLs, func(s *wire.MirrorSettings) { s.Topics = "u" })
			m.awaitSynced("u")
			wantPrincipals(m)
			awaitProblems(m.mirrorFixture, "is not copied after a promotion")
		})
	}
}

func TestSecondMirrorRevokesTheCopiesOfTheFirst(t *testing.T) {
	for name, deleted := range map[string]bool{"the first is kept": false, "the first is deleted": true} {
		withScriptedSource(t, name, func(t *testing.T, m scriptedMirror) {
			m.source.CreateTopic("u", 1)
			m.source.SetACLs(allowReadAtSource("t", "shop"), allowReadAtSource("u", "revoked"))
			m.create(copyingACLs, func(s *wire.MirrorSettings) { s.Name, s.Topics = "first", "t" })
			m.await("the copy", func() bool { return m.running[1].Catalog().KafkaTopic("t") != nil })
			m.mustReply(m.admin.FailOverMirror(t.Context(), "first"))
			if deleted {
				m.must(m.admin.DeleteMirror(t.Context(), "first"))
			}
			m.source.SetACLs()
			m.create(copyingACLs, func(s *wire.MirrorSettings) { s.Topics = "u" })
			m.awaitSynced("u")
			wantPrincipals(m, "User:shop")
		})
	}
}

func TestEmptiedSourceDeletesNoACL(t *testing.T) {
	withScriptedSource(t, "with the same cluster id", func(_ *testing.T, m scriptedMirror) {
		m.source.SetACLs(allowReadAtSource("t", "shop"))
		m.copyAll(copyingACLs)
		m.source.DeleteTopic("t")
		m.source.SetACLs()
		m.awaitStopped("t", "deleted")
		wantPrincipals(m, "User:shop")
	})
}

func TestRevocationAfterAPurge(t *testing.T) {
	withScriptedSource(t, "another topic shows that the source is intact", func(_ *testing.T, m scriptedMirror) {
		group := allowReadAtSource("g", "contractor")
		group.Resource = kmsg.ACLResourceTypeGroup
		m.source.CreateTopic("u", 1)
		m.source.SetACLs(allowReadAtSource("t", "contractor"), group, denyAtSource("t", "denied"))
		m.copyAll(copyingACLs)
		m.source.CreateTopic("t", 1)
		m.source.SetACLs()
		awaitProblems(m.mirrorFixture, "the source has removed the ACL")
		wantPrincipals(m, "User:denied")
	})
	withScriptedSource(t, "a later topic does not", func(_ *testing.T, m scriptedMirror) {
		m.source.SetACLs(allowReadAtSource("t", "shop"))
		m.copyAll(copyingACLs)
		m.source.CreateTopic("t", 1)
		m.source.SetACLs()
		m.awaitStopped("t", "recreated")
		m.source.CreateTopic("u", 1)
		m.awaitSynced("u")
		m.source.CreateTopic("v", 1) // for another pass
		m.awaitSynced("v")
		awaitProblems(m.mirrorFixture, "the source has removed the ACL")
		wantPrincipals(m, "User:shop")
	})
}

func TestRevocationAfterAPurgeOfAllTopics(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startMirrorTarget(f, 1), t.Context()
		m.startWhippetSource()
		source, allow := f.connect(sourceMachine), allowRead("t", "CN=contractor")
		m.mustReply(source.CreateACLs(ctx, wire.CreateACLs{ACLs: []wire.ACL{allow}}))
		m.create(copyingACLs)
		m.awaitSynced("t")
		awaitReads(m, "CN=contractor", "t", true)
		m.must(source.PurgeStream(ctx, metadata.KafkaStream))
		m.mustReply(source.DeleteACLs(ctx, allow))
		awaitReads(m, "CN=contractor", "t", false)
	})
}
