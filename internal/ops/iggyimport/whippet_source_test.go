package iggyimport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func denyAlice(topic string) wire.CreateACLs {
	return wire.CreateACLs{ACLs: []wire.ACL{{
		ResourceType: "TOPIC", PatternType: "LITERAL", Name: topic, Principal: "User:alice", Host: "*", Operation: "READ", Permission: "DENY",
	}}}
}

func TestWhippetSourceLosesNothingSilently(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		deny := denyAlice("shop.orders")
		must(m.from.CreateACLs(ctx, deny))
		limit := wire.QuotaChange{Entity: wire.QuotaEntity{{Type: "user", Name: "bob"}}}
		limit.Key, limit.Value = "producer_byte_rate", 1e6
		check(m.from.AlterQuotas(ctx, wire.AlterQuotas{Changes: []wire.QuotaChange{limit}}))
		check(m.from.CreateQueue(ctx, "shop", "orders", "workers", client.QueueConfig{}))
		for i := range maxListedItems + 2 {
			name := fmt.Sprintf("g%02d", i)
			must(m.from.SeekKafkaGroup(ctx, wire.SeekKafkaGroup{Name: name, To: wire.SeekEnd, Topics: []wire.KafkaPartitions{{Topic: "shop.idle"}}}))
		}
		omitted := []string{`quota of`, `queue "workers"`, `Kafka group "g00"`, "2 more Kafka groups"}

		m.pass(append(omitted, `ACL DENY "User:alice"`)...)
		m.refused("add the deny ACLs")
		must(m.to.CreateACLs(ctx, deny))
		if notes := fmt.Sprint(m.final(omitted...).Notes); strings.Contains(notes, "User:alice") {
			t.Errorf("the target has the ACL, but the notes are %s", notes)
		}
	})
}

func TestImportKeepsTheEffectOfSettingsThatItDoesNotCopy(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		compacted := []wire.ConfigChange{{Name: "cleanup.policy", Value: "compact"}, {Name: "retention.ms", Value: "3600000"}}
		must(m.from.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{Name: "shop.idle", Configs: compacted}))
		check(m.from.UpdateTopic(ctx, "shop", "idle", "idle", wire.Options{{Key: "kafka_name", Value: wire.StringValue("parcels")}}))
		must(m.from.CreateACLs(ctx, denyAlice("parcels")))
		must(m.to.CreateACLs(ctx, denyAlice("parcels")))
		m.refused("has the Kafka name shop.idle on the target")
		must(m.to.CreateACLs(ctx, denyAlice("shop.idle")))
		m.final()
		if expiry := must(m.to.Topic(ctx, "shop", "idle")).MessageExpiry; expiry != wire.Never {
			t.Errorf("the copy of a compacted topic expires after %d µs", expiry)
		}
	})
}

func TestUnknownACLsPreventTheFinalPass(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m := newMove(t)
		reads := wire.GlobalPermissions{ReadStreams: true, ReadTopics: true, PollMessages: true, ReadUsers: true}
		check(m.from.UpdatePermissions(t.Context(), "alice", &wire.Permissions{Global: reads}))
		m.Source.Login = client.Credentials{Username: "alice", Password: alicePassword}
		m.AllowUnencrypted = true
		m.pass("only its root user can list them")
		m.refused("log in as its root user")
	})
}

func TestImportContinuesAfterATrim(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		m.pass()
		must(m.to.DeleteRecords(ctx, "shop.orders", 1, wire.EndOffset))
		m.from.send(1, 2, 10)
		if copied := m.final().Messages; copied != 2 {
			t.Errorf("copied %d messages, want 2", copied)
		}
	})
}
