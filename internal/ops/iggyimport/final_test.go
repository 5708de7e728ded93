package iggyimport

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestRetentionNeedsConsent(t *testing.T) {
	t.Parallel()
	for limit, value := range map[string]uint64{wire.OptMaxTopicSize: 4 << 20, wire.OptMessageExpiry: 1e6} {
		virtualtime.Run(t, limit, func(t *testing.T) {
			m, ctx, unlisted := newMove(t), t.Context(), wire.SingleConsumer(wire.ID(8))
			m.from.send(1, 1, 10) // a partition whose only message has expired looks like a purged one
			for range 50 {
				m.from.send(2, 1, 100_000)
			}
			check(m.from.StoreConsumerOffset(ctx, unlisted, "shop", "orders", 2, 0)) // so the source keeps them
			check(m.from.UpdateTopic(ctx, "shop", "orders", "orders", wire.Options{{Key: limit, Value: wire.Uint64Value(value)}}))
			kept := func() uint64 {
				time.Sleep(2 * time.Minute)
				return must(m.to.Topic(ctx, "shop", "orders")).Partitions[2].MessagesCount
			}
			m.Final = true
			if m.fails(`topic "shop/orders": retention deletes`); kept() != 50 {
				t.Error("the failed pass has enabled retention")
			}
			m.AllowDeletion = true
			m.final("retention deletes")
			if n := kept(); n == 50 || limit == wire.OptMaxTopicSize && n < 20 {
				t.Errorf("retention has kept %d of 50 messages", n)
			}
			m.AllowDeletion, m.Supplement.Consumers = false, append(m.Supplement.Consumers, unlisted)
			m.fails("has not read offsets 1 to")
		})
	}
}

func TestPendingTopicRefusesSends(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx, message := newMove(t), t.Context(), client.Message{Payload: []byte("early")}
		kafka := must(kgo.NewClient(kgo.SeedBrokers(m.to.cluster.KafkaAddrs()...), kgo.Dialer(m.to.cluster.DialContext)))
		defer kafka.Close()
		for _, m.Final = range []bool{false, true} {
			m.pass()
			_, sent := m.to.Send(ctx, "shop", "orders", wire.PartitionID(0), message)
			committed := must(m.to.Transactor(ctx, "id")).Do(ctx, func(tx *client.Tx) error {
				tx.Send("shop", "orders", message)
				return nil
			})
			produced := kafka.ProduceSync(ctx, &kgo.Record{Topic: "shop.orders", Value: message.Payload}).FirstErr()
			for path, err := range map[string]error{"send": sent, "transaction": committed, "Kafka": produced} {
				if (err == nil) != m.Final {
					t.Errorf("%s, finished %t: %v", path, m.Final, err)
				}
			}
		}
	})
}

func TestIdleApplicationsAreFound(t *testing.T) {
	t.Parallel()
	inEachProtocol(t, func(t *testing.T, v wire.Version) {
		m, ctx := newMove(t), t.Context()
		m.protocol, m.Final = v, true
		check(m.from.JoinConsumerGroup(ctx, "shop", "orders", "billing"))
		m.fails(`still in use: group "billing"`)
		m.IgnoreMembers = true
		m.final(`connected group "billing"`)
		m.IgnoreMembers = false
		check(m.from.LeaveConsumerGroup(ctx, "shop", "orders", "billing"))
		m.final(`connected client "` + must(m.from.Me(ctx)).Address)
	})
}

func TestRepetitionFindsRevokedSecrets(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		asAlice := func(o *client.Options) { o.Username, o.Password = "alice", alicePassword }
		alice := must(m.from.connect(asAlice))
		token := must(alice.CreateToken(ctx, "leaked", time.Hour))
		m.Supplement.Users["alice"] = Secrets{Password: alicePassword, Tokens: map[string]string{"leaked": token}}
		m.final()
		for _, n := range m.final().Notes {
			if n.Item == userItem("alice") {
				t.Errorf("an unchanged user has the note %v", n)
			}
		}

		check(alice.DeleteToken(ctx, "leaked"))
		check(m.from.ChangePassword(ctx, "alice", alicePassword, "another one"))
		m.Supplement.Users = nil
		m.final(`kept token "leaked"`, `kept token "ci"`, `kept password of user "alice"`)
		m.Supplement.Users = map[string]Secrets{"alice": {Password: "another one"}}
		m.refused(`token "leaked" of user "alice"`)
		check(must(m.to.connect(asAlice)).DeleteToken(ctx, "leaked"))
		m.refused(`password of user "alice"`)
		check(m.to.ChangePassword(ctx, "alice", "", "another one"))
		m.final()
	})
}

func TestSourceOffsetsPrevailWhilePending(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		m.pass()
		added := must(m.to.CreateConsumerGroup(ctx, "shop", "orders", "added"))
		m.to.commitBilling(gapSize + 299)
		for _, id := range []uint32{0, billingID, added.ID} {
			m.to.restore(1, nil, wire.RestoredOffset{Kind: wire.ConsumerGroup, ID: id})
		}
		check(m.to.StoreConsumerOffset(ctx, audit, "shop", "orders", 0, 5))
		check(m.from.DeleteConsumerGroup(ctx, "shop", "orders", "old"))
		must(m.from.CreateConsumerGroup(ctx, "shop", "orders", "old"))
		m.final("is rewound", `kept group "added"`)
		var got []string
		for _, l := range must(m.to.Lags(ctx, "shop", "orders")) {
			if l.Stored && l.Offset != wire.OffsetBeforeFirst {
				got = append(got, fmt.Sprint(l.PartitionID, l.ID, l.Offset))
			}
		}
		auditID, _ := audit.OffsetKey()
		want := []string{fmt.Sprint(0, billingID, gapSize+99), fmt.Sprint(1, added.ID, 0), fmt.Sprint(1, auditID, 0)}
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("partitions, consumers and offsets: got %q, want %q", got, want)
		}
	})
}

func TestExpiredMessagesBeforeANewOne(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		send := func() {
			must(m.from.Send(ctx, "shop", "idle", wire.PartitionID(0), client.Message{Payload: []byte("x")}))
		}
		send()
		time.Sleep(2 * time.Minute)
		send()
		check(m.from.UpdateTopic(ctx, "shop", "idle", "idle", wire.Options{{Key: wire.OptMessageExpiry, Value: wire.Uint64Value(60e6)}}))
		const loss = "retention deletes 1 of 2 copied messages, 0 of them at once"
		m.pass(loss)
		m.DryRun = true
		m.final(loss)
		m.DryRun = false
		m.fails(loss)
		trim := []wire.RestoredOffset{{Kind: command.RestoredLogStart, Offset: 1}}
		must(m.from.RestoreMessages(ctx, wire.RestoreMessages{StreamID: shopID, Offsets: trim}))
		m.final() // the source has deleted it too
	})
}
