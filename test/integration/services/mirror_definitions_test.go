package server

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

func copyingACLs(s *wire.MirrorSettings) { s.ACLs = true }

func denyAtSource(topic, user string) sourcetest.ACL {
	return sourcetest.TopicACL(topic, "User:"+user, kmsg.ACLOperationWrite, kmsg.ACLPermissionTypeDeny)
}

func wantPrincipals(m scriptedMirror, want ...string) {
	m.t.Helper()
	var got []string
	for b := range m.running[1].Catalog().ACLs().All() {
		got = append(got, b.Principal)
	}
	if !slices.Equal(got, want) {
		m.t.Errorf("ACLs for %q, want %q", got, want)
	}
}

// awaitPass waits until the mirror has compared its topics and ACLs with the source's, without giving it a topic to create.
func awaitPass(m scriptedMirror) {
	m.t.Helper()
	m.must(m.running[1].CreateTopic(m.t.Context(), "taken", 1))
	m.source.CreateTopic("taken", 1)
	awaitProblems(m.mirrorFixture, "topic taken")
}

func retention(m scriptedMirror) time.Duration {
	return time.Duration(m.running[1].Catalog().KafkaTopic("t").Config.MessageExpiry) * time.Microsecond
}

// The Go client would hide a refusal by retrying, but HTTP clients see it.
func TestMirrorStatusWaitsForTheSupervisor(t *testing.T) {
	withScriptedSource(t, "standalone", func(t *testing.T, m scriptedMirror) {
		c := m.loginFrames011(1)
		m.copyAll()
		for _, name := range []string{"a", "b", "c"} { // one pass starts a burst of new mirrors, after a pause
			m.create(func(s *wire.MirrorSettings) { s.Name, s.Topics = name, "none" })
			if reply := c.do(&wire.GetMirrors{Name: name}); !reply.ok() {
				t.Fatal(reply)
			}
		}
	})
}

func TestPromotionIsFinal(t *testing.T) {
	withScriptedSource(t, "deleted topic", func(t *testing.T, m scriptedMirror) {
		m.copyAll(copyingACLs)
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		m.must(m.admin.DeleteTopic(t.Context(), metadata.KafkaStream, "t"))
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(copyingACLs)))
		m.source.SetACLs(denyAtSource("t", "*"))
		m.source.CreateTopic("u", 1)
		m.awaitSynced("u")
		if wantPrincipals(m); m.running[1].Catalog().KafkaTopic("t") != nil {
			t.Error("the topic is copied again")
		}
		m.source.Close()
		m.must(m.admin.DeleteTopic(t.Context(), metadata.KafkaStream, "u"))
		newGroupMirror(m.mirrorFixture).wantAdmitted("g", "missing")
	})
	withScriptedSource(t, "the source's ACLs are replaced", func(t *testing.T, m scriptedMirror) {
		m.source.SetACLs(denyAtSource("*", "ann"))
		m.copyAll(copyingACLs)
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		m.source.SetACLs(denyAtSource("*", "*"))
		awaitPass(m)
		wantPrincipals(m, "User:ann")
		m.source.SetACLs(denyAtSource("*", "*"), denyAtSource("u", "bob"))
		m.source.CreateTopic("u", 1)
		m.awaitSynced("u")
		wantPrincipals(m, "User:ann", "User:*", "User:bob") // a new topic needs its denies, and the promoted one keeps only its own
	})
}

func TestMirrorAuditsItsChangesAndKeepsLocalACLs(t *testing.T) {
	withScriptedSource(t, "deletion at the source", func(t *testing.T, m scriptedMirror) {
		file := newAuditFile(t)
		m.stop(1)
		m.start(1, withKafka, file.configure, func(c *Config) { c.Mirror.ProfilesDir = profilesDir })
		m.source.SetACLs(denyAtSource("t", "ann"), denyAtSource("t", "bob"))
		m.copyAll(copyingACLs)
		copies, err := m.admin.ACLs(t.Context(), wire.ACL{})
		m.must(err)
		m.mustReply(m.admin.CreateACLs(t.Context(), wire.CreateACLs{ACLs: copies[:1]}))
		m.source.SetACLs()
		m.source.Grow("t", 2)
		m.source.Configure("t", "retention.ms=3600000")
		m.await("the retention", func() bool { return retention(m) == time.Hour })
		wantPrincipals(m, "User:ann")
		m.stop(1)
		file.want(t, nil,
			`event=admin operation=CreateACLs details="mirror":"m" details=User:bob result=success`,
			`operation=DeleteACLs details="mirror":"m" details=User:bob`,
			`operation=CreateMirrorTopic resource=TOPIC:t`,
			`operation=GrowMirrorTopic resource=TOPIC:t details="partitions":2`,
			`operation=ConfigureMirrorTopic resource=TOPIC:t details="retention.ms":"3600000"`,
		)
	})
}

func TestMirrorOverridesNeedNoSource(t *testing.T) {
	for name, interrupt := range map[string]func(scriptedMirror){
		"stopped": func(m scriptedMirror) {
			m.source.DeleteTopic("t")
			m.awaitStopped("t", "deleted")
		},
		"unreachable": func(m scriptedMirror) { m.source.Close() },
		"paused":      func(m scriptedMirror) { m.must(m.admin.PauseMirror(m.t.Context(), "m")) },
	} {
		withScriptedSource(t, name, func(t *testing.T, m scriptedMirror) {
			m.source.Configure("t", "retention.ms=3600000", "cleanup.policy=compact,delete")
			m.copyAll()
			interrupt(m)
			settings := mirrorSettings()
			settings.Configs = map[string]string{"retention.ms": "7200000", "retention.bytes": "-1"}
			m.must(m.admin.UpdateMirror(t.Context(), settings))
			m.await("the override", func() bool { return retention(m) == 2*time.Hour })
			if !m.running[1].Catalog().KafkaTopic("t").Kafka.Compacted() {
				t.Error("another config was reset")
			}
		})
	}
}

// Without topic ids, only the comparison of the logs reveals a recreation.
func TestMirrorIgnoresTheConfigsOfARecreatedTopic(t *testing.T) {
	withScriptedSource(t, "Kafka 2.4", func(t *testing.T, m scriptedMirror) {
		m.source.SetRelease(kversion.V2_4_0())
		m.copyAll()
		m.source.Configure("t", "retention.ms=3600000")
		m.await("the retention", func() bool { return retention(m) == time.Hour })
		m.unobserved(func() {
			m.source.CreateTopic("t", 1, "retention.ms=1000")
			verifiable := time.Now().Add(5 * time.Second)
			m.source.Intercept(func(req kmsg.Request) kmsg.Response {
				if req.Key() == kmsg.OffsetForLeaderEpoch.Int16() && time.Now().Before(verifiable) {
					return req.ResponseKind()
				}
				return nil
			})
		})
		if m.awaitStopped("t", "truncated"); retention(m) != time.Hour {
			t.Errorf("the retention is %v", retention(m))
		}
	})
}
