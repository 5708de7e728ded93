package console

import (
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// viewMirror mirrors a topic that a group still reads at the source, and follows it until its failover.
func (u *kafkaUser) viewMirror(profiles string) {
	ctx := u.t.Context()
	u.click("Mirrors")
	u.says("No mirrors.")
	source := &kafkaUser{page: u.page, node: whippettest.Start(u.t)}
	u.check(source.kafkaClient(kgo.AllowAutoTopicCreation()).ProduceSync(ctx, &kgo.Record{Topic: "payments", Value: []byte("p")}).FirstErr())
	member := source.kafkaClient(kgo.ConsumerGroup("<b>ledger</b>"), kgo.ConsumeTopics("payments"))
	u.check(member.CommitRecords(ctx, member.PollFetches(ctx).Records()...))

	address := source.node.KafkaAddr()
	u.check(os.WriteFile(filepath.Join(profiles, "old.toml"), []byte(`hosts = ["`+address+`"]`), 0o600))
	c, err := client.Connect(ctx, u.node.ConnectionString())
	u.check(err)
	defer func() { _ = c.Close() }()
	u.check(c.CreateMirror(ctx, wire.MirrorSettings{Name: "007", Profile: "old", Bootstrap: []string{address}, Topics: ".*", Groups: ".*"}))
	u.cells("007", "Mirroring", address, "1", "0")
	u.shots("mirrors")
	u.click("Topics")
	u.wait(`document.querySelectorAll('a.mirror').length === 1`)
	u.shot("mirror badge")
	u.click("Mirror")
	u.heading("007")
	u.cells("payments", "Mirroring", "0")
	u.cells("<b>ledger</b>", "Active at the source", "1", "payments")
	u.says(`Group "<b>ledger</b>" has members at the source`)
	u.shots("mirror")
	u.click("payments")
	u.wait(`document.querySelector('h1 a.mirror') && document.querySelector('header.title button.main').hidden`)
	_, err = c.FailOverMirror(ctx, "007")
	u.check(err)
	u.refresh()
	u.wait(`!document.querySelector('h1 a.mirror') && !document.querySelector('header.title button.main').hidden`)
	u.visit("#/mirrors/007")
	u.cells("payments", "Promoted", "–", "–", "Done")
}
