package kafka

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// codeBlocks returns the code in one language of a section of a page.
func codeBlocks(t *testing.T, page, heading, language string) (code string) {
	t.Helper()
	_, section, _ := strings.Cut(page, "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(section, -1) {
		code += block[1]
	}
	if code == "" {
		t.Fatalf("the section %q has no %s block", heading, language)
	}
	return code
}

// shellFunction returns the definition of a Bash function that appends its arguments to a command.
func shellFunction(name string, command ...string) string {
	definition := name + "() {"
	for _, word := range command {
		definition += " " + localnode.Quote(word)
	}
	return definition + ` "$@"; }` + "\n"
}

// startGuide returns the topic "orders", and a function that runs the commands of a section of the migration guide. It starts a Kafka of
// its own, because they apply to all topics and ACLs.
func startGuide(t *testing.T) (m *mirror, follow func(heading string)) {
	m = &mirror{startClusterPair(t, startMirrorSource(t)), "orders"}
	allowWrites(t, m.from.cluster, m.name, "shop")
	m.from.createTopic(t, m.name, 1)
	m.from.produce(t, m.name, numbered("order-%d", 0, 10)...)
	m.from.commit(t, "billing", m.name, 4)
	_, err := m.from.admin.AlterClientQuotas(deadline(t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("shop")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 10 << 20}},
	}})
	check(t, err)

	page := strings.NewReplacer("--bootstrap-server old.example.com:9092", "--bootstrap-server "+m.from.brokers,
		"old.example.com:9092", m.from.listeners["SECURE"]).Replace(readFile(t, "../../../docs/operations/move-from-kafka.md"))
	for name, text := range map[string]string{
		"old.toml": codeBlocks(t, page, "Start the mirror", "toml"), "ca.crt": readFile(t, m.from.ca.CertFile),
	} {
		check(t, os.WriteFile(filepath.Join(m.profiles, name), []byte(text), 0o600))
	}
	executable, err := filepath.Abs(whippet)
	check(t, err)
	prelude := "cd " + localnode.Quote(filepath.Dir(writeFile(t, "admin.properties"))) + "\n" +
		shellFunction("whippet", "env", "WHIPPET_CONNECT="+m.to.connection(), executable) +
		shellFunction("bin/kafka-acls.sh", java(t, "kafka", "org.apache.kafka.tools.AclCommand")...) +
		shellFunction("bin/kafka-configs.sh", java(t, "kafka", "org.apache.kafka.tools.ConfigCommand")...)
	return m, func(heading string) {
		t.Helper()
		t.Log(run(t, "", "bash", "-eu", "-c", prelude+codeBlocks(t, page, heading, "sh")))
	}
}

func TestMirroringGuide(t *testing.T) {
	m, follow := startGuide(t)
	follow("Start the mirror")
	check(t, sameLines(m.to.dump(t, m.name), m.from.dump(t, m.name)))
	follow("Copy users, ACLs and quotas")
	m.expectNextOffset(t, 10)
	m.from.commit(t, "billing", m.name, 11)

	follow("Promote")
	check(t, sameLines(m.to.dump(t, m.name), m.from.dump(t, m.name)))
	m.to.awaitOffset(t, "billing", m.name, 11)
	m.expectNextOffset(t, 11)
	if err := m.sendAsShop(t); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a write to Kafka: %v", err)
	}
}

// The shop moves first. It writes to "orders", and to "invoices", whose other producer and whose group move in the second stage.
func TestMirroringGuideInStages(t *testing.T) {
	orders, follow := startGuide(t)
	invoices, from, to := &mirror{orders.clusterPair, "invoices"}, orders.from, orders.to
	allowWrites(t, from.cluster, invoices.name, "shop")
	from.createTopic(t, invoices.name, 1)
	from.produce(t, invoices.name, numbered("invoice-%d", 0, 10)...)
	follow("Start the mirror")
	to.createTenant(t, "shop")
	shop := to.open(t, kgo.SASL(plain.Auth{User: "shop", Pass: tenantPassword}.AsMechanism()))
	sell := func(orderOffset, invoiceOffset int64) {
		t.Helper()
		order, invoice := &kgo.Record{Topic: orders.name}, &kgo.Record{Topic: invoices.name}
		if check(t, shop.ProduceSync(deadline(t), order, invoice).FirstErr()); order.Offset != orderOffset || invoice.Offset != invoiceOffset {
			t.Fatalf("got the offsets %d and %d, want %d and %d", order.Offset, invoice.Offset, orderOffset, invoiceOffset)
		}
	}
	sell(10, 10)

	follow("Move in stages")
	to.awaitOffset(t, "billing", orders.name, 4)
	if err := orders.sendAsShop(t); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a write to the promoted topic in Kafka: %v", err)
	}
	check(t, invoices.sendAsShop(t))
	from.commit(t, "billing", invoices.name, 12)
	follow("Copy users, ACLs and quotas") // the export has the first stage's deny
	sell(11, 12)

	follow("Promote")
	to.awaitOffset(t, "billing", invoices.name, 12)
	sell(12, 13)
	for topic, want := range map[string]struct{ shared, all int }{orders.name: {11, 13}, invoices.name: {13, 14}} {
		moved := to.dump(t, topic)
		if len(moved) != want.all {
			t.Fatalf("%s has %d records, want %d", topic, len(moved), want.all)
		}
		check(t, sameLines(from.dump(t, topic), moved[:want.shared]))
	}
}
