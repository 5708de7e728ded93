package console

import (
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

func TestKafkaGroupPage(t *testing.T) {
	if os.Getenv("WHIPPET_SLOW") == "" {
		t.Skip("needs WHIPPET_SLOW=1")
	}
	const group = "007 <b>/?&#"
	b := launch(t)
	node := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.HTTP.WebUI = true }))
	member, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if err := member.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...); err != nil {
		t.Fatal(err)
	}
	id, _ := member.GroupMetadata()

	p := b.open(t, node.URL()+"/ui", 1280, 900)
	p.logIn(whippettest.Username, whippettest.Password)
	p.click("Consumer groups")
	p.cells(group, "kafka/t", "Active", "1", "1", "2", "Kafka")
	p.click(group)
	p.cells(id, "127.0.0.1", "0", "2")
	p.cells("0", id, "1", "2", "2")
	p.shots("kafka group")
	member.Close()
	p.says("This group has no members.")
	p.click("Reset offsets")
	p.click("Reset offsets")
	p.cells("0", "unassigned", "0", "2", "3")
	p.click("Delete group")
	p.click("Delete group")
	p.says("No consumer groups in the topics that you can read.")
	p.sound()
}
