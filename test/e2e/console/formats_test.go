package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/whippettest"
)

func TestProduceWarnsOfASchema(t *testing.T) {
	t.Parallel()
	u := startConsole(t, whippettest.WithSchemaRegistry())
	registry, err := registryclient.New(config.SchemaRegistry{URL: u.node.SchemaRegistryURL(), Timeout: patience})
	u.check(err)
	defer registry.Close()
	u.check(registry.Register(t.Context(), &registryclient.Version{Subject: "orders-value", Type: "AVRO", Schema: `"int"`}))
	u.produceValues("orders", "text")
	u.produceValues("other-subject", "\x00\x00\x00\x00\x01\x02")
	u.produceValues("plain", "text")
	const warns = `says('This topic’s values have a schema.')`
	for topic, want := range map[string]string{"orders": warns, "other-subject": warns, "plain": "!" + warns} {
		u.visit("#/topics/" + topic)
		u.heading(topic)
		u.openDialog("Produce record")
		u.wait(want)
		u.choose("Value format", "Hex")
		u.wait("!" + warns)
		u.click("Cancel")
	}
}

func TestListShowsThePayloadsOfConnect(t *testing.T) {
	t.Parallel()
	u := startConsole(t)
	envelope := func(payload string) []byte {
		return []byte(`{"schema":{"type":"struct","doc":"` + strings.Repeat("long ", 200) + `"},"payload":` + payload + `}`)
	}
	u.check(u.producer.ProduceSync(t.Context(), &kgo.Record{Topic: "rows", Key: envelope("7"), Value: envelope(`{"id":7}`)}).FirstErr())
	const other = `{"schema":"v2","payload":1}`
	u.produceValues("rows", other)
	u.visit("#/topics/rows")
	u.cells("0", "*", "*", "*", "payload7", `payload{"id":7}`)
	u.cells("1", "*", "*", "*", "null", other)
	u.click("Offset 0 of partition 0")
	u.says(`"type": "struct"`)
}

func TestRecordCountNamesMarkers(t *testing.T) {
	t.Parallel()
	u := startConsole(t)
	producer := u.kafkaClient(kgo.TransactionalID("job"), kgo.AllowAutoTopicCreation())
	for range 2 {
		u.check(producer.BeginTransaction())
		u.check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		u.check(producer.EndTransaction(t.Context(), kgo.TryCommit))
	}
	u.visit("#/topics/orders")
	u.says("Records + markers\n3")
	u.click("Configuration")
	u.openDialog("Delete topic")
	u.says("with up to 3 records")
}
