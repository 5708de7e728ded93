package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/wire"
)

func testPromotion(t *testing.T, p *clusterPair) {
	p.runAll(t, mirrorTests{"denied": testDenyWrites, "stranded": testStrandedRecords, "undecided": testOpenTransactionBlocks})
}

// sendAsShop sends a record to the source, as a user who is not a super user.
func (m *mirror) sendAsShop(t *testing.T) error {
	login := kgo.SASL(plain.Auth{User: "shop", Pass: sourcePassword}.AsMechanism())
	producer := (&cluster{brokers: m.from.listeners["LOGIN"]}).open(t, login, kgo.DisableIdempotentWrite()) // an id needs a writable topic
	return producer.ProduceSync(deadline(t), &kgo.Record{Topic: m.name, Value: []byte("shop")}).FirstErr()
}

func (m *mirror) awaitNoBlockers(t *testing.T) {
	t.Helper()
	m.awaitTopic(t, m.name, "ready", func(s wire.MirrorTopic) bool { return len(s.Blockers) == 0 })
}

func testDenyWrites(t *testing.T, m *mirror) {
	allowWrites(t, m.from.cluster, m.name, "shop")
	m.copyFirstRecords(t, "--acls", "--forward")
	check(t, m.sendAsShop(t))
	m.awaitCaughtUp(t, m.name)
	expect(t, m.refusal(t, "promote", "--deny-writes"), `(?i)produce|forward|writ`)
	m.expectNextOffset(t, 11)

	t.Log(m.run(t, "promote", "--deny-writes", "--wait"))
	if err := m.sendAsShop(t); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a write to the source: %v", err)
	}
	m.expectNextOffset(t, 12)
	if n := len(m.from.dump(t, m.name)); n != 12 {
		t.Errorf("the source has %d records, want 12", n)
	}

	// A later ACL shows that the ACLs were copied again. The deny must not be among them.
	later := m.name + "-later"
	allowWrites(t, m.from.cluster, later, "shop")
	m.from.createTopic(t, later, 1)
	eventually(t, "the later ACL", func(context.Context) error {
		if rules := fmt.Sprint(m.to.accessRules(t)); !strings.Contains(rules, later) {
			return errors.New(rules)
		}
		return nil
	})
	m.to.createTenant(t, "shop")
	shop := m.to.open(t, kgo.SASL(plain.Auth{User: "shop", Pass: tenantPassword}.AsMechanism()))
	check(t, shop.ProduceSync(deadline(t), &kgo.Record{Topic: m.name}).FirstErr())
}

func testStrandedRecords(t *testing.T, m *mirror) {
	kept := m.copyFirstRecords(t)
	m.awaitNoBlockers(t)
	expect(t, m.refusal(t, "promote", "--deny-writes"), `no ACL`)
	m.run(t, "promote", "--wait")
	m.from.produce(t, m.name, numbered("stranded-%d", 0, 3)...)
	check(t, sameLines(m.to.dump(t, m.name), kept))
	m.expectNextOffset(t, 10)
	m.awaitTopic(t, m.name, "counting its stranded records", func(s wire.MirrorTopic) bool { return s.Stranded == 3 })
	expect(t, m.run(t, "status"), `(?i)\b3\b.*stranded|stranded.*\b3\b`)
}

// A promotion that fails leaves the source writable.
func testOpenTransactionBlocks(t *testing.T, m *mirror) {
	allowWrites(t, m.from.cluster, m.name, "shop")
	m.copyFirstRecords(t)
	m.awaitNoBlockers(t)
	open := m.from.beginTransaction(t, m.name, m.name, "open")
	expect(t, m.refusal(t, "promote", "--deny-writes"), `transaction`)
	eventually(t, "a write to the source", func(context.Context) error { return m.sendAsShop(t) })
	check(t, open.EndTransaction(deadline(t), kgo.TryCommit))
	m.run(t, "promote", "--wait")
	check(t, sameLines(m.to.dump(t, m.name), m.from.dump(t, m.name)))
	m.expectNextOffset(t, 13)
}
