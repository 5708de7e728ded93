package services

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func copyingACLs(s *wire.MirrorSettings) { s.ACLs = true }

func denyAtSource(topic, user string) sourcetest.ACL {
	return sourcetest.TopicACL(topic, "User:"+user, kmsg.ACLOperationWrite, kmsg.ACLPermissionTypeDeny)
}

func wantPrincipals(m fleet.ScriptedMirror, want ...string) {
	m.T.Helper()
	var got []string
	for b := range m.Running[1].Catalog().ACLs().All() {
		got = append(got, b.Principal)
	}
	if !slices.Equal(got, want) {
		m.T.Errorf("ACLs for %q, want %q", got, want)
	}
}

// awaitPass waits until the mirror has compared its topics and ACLs with the source's, without giving it a topic to create.
func awaitPass(m fleet.ScriptedMirror) {
	m.T.Helper()
	m.Must(m.Running[1].CreateTopic(m.T.Context(), "taken", 1))
	m.Source.CreateTopic("taken", 1)
	awaitProblems(m.MirrorFixture, "topic taken")
}

func retention(m fleet.ScriptedMirror) time.Duration {
	return time.Duration(m.Running[1].Catalog().KafkaTopic("t").Config.MessageExpiry) * time.Microsecond
}

// The Go client would hide a refusal by retrying, but HTTP clients see it.
func TestMirrorStatusWaitsForTheSupervisor(t *testing.T) {
	fleet.WithScriptedSource(t, "standalone", func(t *testing.T, m fleet.ScriptedMirror) {
		c := m.LoginFrames011(1)
		m.CopyAll()
		for _, name := range []string{"a", "b", "c"} { // one pass starts a burst of new mirrors, after a pause
			m.Create(func(s *wire.MirrorSettings) { s.Name, s.Topics = name, "none" })
			if reply := c.Do(&wire.GetMirrors{Name: name}); !reply.Ok() {
				t.Fatal(reply)
			}
		}
	})
}

func TestPromotionIsFinal(t *testing.T) {
	fleet.WithScriptedSource(t, "deleted topic", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll(copyingACLs)
		m.MustReply(m.Admin.FailOverMirror(t.Context(), "m"))
		m.Must(m.Admin.DeleteTopic(t.Context(), metadata.KafkaStream, "t"))
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(copyingACLs)))
		m.Source.SetACLs(denyAtSource("t", "*"))
		m.Source.CreateTopic("u", 1)
		m.AwaitSynced("u")
		if wantPrincipals(m); m.Running[1].Catalog().KafkaTopic("t") != nil {
			t.Error("the topic is copied again")
		}
		m.Source.Close()
		m.Must(m.Admin.DeleteTopic(t.Context(), metadata.KafkaStream, "u"))
		fleet.NewGroupMirror(m.MirrorFixture).WantAdmitted("g", "missing")
	})
	fleet.WithScriptedSource(t, "the source's ACLs are replaced", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetACLs(denyAtSource("*", "ann"))
		m.CopyAll(copyingACLs)
		m.MustReply(m.Admin.FailOverMirror(t.Context(), "m"))
		m.Source.SetACLs(denyAtSource("*", "*"))
		awaitPass(m)
		wantPrincipals(m, "User:ann")
		m.Source.SetACLs(denyAtSource("*", "*"), denyAtSource("u", "bob"))
		m.Source.CreateTopic("u", 1)
		m.AwaitSynced("u")
		wantPrincipals(m, "User:ann", "User:*", "User:bob") // a new topic needs its denies, and the promoted one keeps only its own
	})
}

func TestMirrorAuditsItsChangesAndKeepsLocalACLs(t *testing.T) {
	fleet.WithScriptedSource(t, "deletion at the source", func(t *testing.T, m fleet.ScriptedMirror) {
		file := fleet.NewAuditFile(t)
		m.Stop(1)
		m.Start(1, fleet.WithKafka, file.Configure, func(c *server.Config) { c.Mirror.ProfilesDir = fleet.ProfilesDir })
		m.Source.SetACLs(denyAtSource("t", "ann"), denyAtSource("t", "bob"))
		m.CopyAll(copyingACLs)
		copies, err := m.Admin.ACLs(t.Context(), wire.ACL{})
		m.Must(err)
		m.MustReply(m.Admin.CreateACLs(t.Context(), wire.CreateACLs{ACLs: copies[:1]}))
		m.Source.SetACLs()
		m.Source.Grow("t", 2)
		m.Source.Configure("t", "retention.ms=3600000")
		m.Await("the retention", func() bool { return retention(m) == time.Hour })
		wantPrincipals(m, "User:ann")
		m.Stop(1)
		file.Want(t, nil,
			`event=admin operation=CreateACLs details="mirror":"m" details=User:bob result=success`,
			`operation=DeleteACLs details="mirror":"m" details=User:bob`,
			`operation=CreateMirrorTopic resource=TOPIC:t`,
			`operation=GrowMirrorTopic resource=TOPIC:t details="partitions":2`,
			`operation=ConfigureMirrorTopic resource=TOPIC:t details="retention.ms":"3600000"`,
		)
	})
}

func TestMirrorOverridesNeedNoSource(t *testing.T) {
	for name, interrupt := range map[string]func(fleet.ScriptedMirror){
		"stopped": func(m fleet.ScriptedMirror) {
			m.Source.DeleteTopic("t")
			m.AwaitStopped("t", "deleted")
		},
		"unreachable": func(m fleet.ScriptedMirror) { m.Source.Close() },
		"paused":      func(m fleet.ScriptedMirror) { m.Must(m.Admin.PauseMirror(m.T.Context(), "m")) },
	} {
		fleet.WithScriptedSource(t, name, func(t *testing.T, m fleet.ScriptedMirror) {
			m.Source.Configure("t", "retention.ms=3600000", "cleanup.policy=compact,delete")
			m.CopyAll()
			interrupt(m)
			settings := fleet.MirrorSettings()
			settings.Configs = map[string]string{"retention.ms": "7200000", "retention.bytes": "-1"}
			m.Must(m.Admin.UpdateMirror(t.Context(), settings))
			m.Await("the override", func() bool { return retention(m) == 2*time.Hour })
			if !m.Running[1].Catalog().KafkaTopic("t").Kafka.Compacted() {
				t.Error("another config was reset")
			}
		})
	}
}

// Without topic ids, only the comparison of the logs reveals a recreation.
func TestMirrorIgnoresTheConfigsOfARecreatedTopic(t *testing.T) {
	fleet.WithScriptedSource(t, "Kafka 2.4", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetRelease(kversion.V2_4_0())
		m.CopyAll()
		m.Source.Configure("t", "retention.ms=3600000")
		m.Await("the retention", func() bool { return retention(m) == time.Hour })
		m.Unobserved(func() {
			m.Source.CreateTopic("t", 1, "retention.ms=1000")
			verifiable := time.Now().Add(5 * time.Second)
			m.Source.Intercept(func(req kmsg.Request) kmsg.Response {
				if req.Key() == kmsg.OffsetForLeaderEpoch.Int16() && time.Now().Before(verifiable) {
					return req.ResponseKind()
				}
				return nil
			})
		})
		if m.AwaitStopped("t", "truncated"); retention(m) != time.Hour {
			t.Errorf("the retention is %v", retention(m))
		}
	})
}
