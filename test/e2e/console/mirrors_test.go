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
	u.click("Mirror")
	u.openDialog("Promote")
	u.click("Promote")
	u.wait(`document.querySelector('dialog .refusal').textContent.includes('has members at the source')`)
	u.shot("promote")
	u.click("Cancel")
	u.click("Pause")
	u.click("Pause mirror")
	u.cells("payments", "Paused")
	u.click("Resume")
	u.click("Resume mirror")
	u.cells("payments", "Mirroring")
	u.offers("Pause", "Promote", "Fail over")
	u.openDialog("Fail over")
	u.choose("Topic", "payments")
	u.shot("fail over")
	u.click("Fail over")
	u.cells("payments", "Promoted", "–", "–", "Done")
	u.click("payments")
	u.wait(`!document.querySelector('h1 a.mirror') && control('Produce record')`)
}

// deleteMirror is refused while its dialog is that of a mirror that has been replaced.
func (u *kafkaUser) deleteMirror() {
	ctx := u.t.Context()
	c := connect(u.t, client.Options{Addresses: []string{u.node.Addr()}, Username: whippettest.Username, Password: whippettest.Password})
	old, err := c.Mirror(ctx, "007")
	u.check(err)
	u.visit("#/mirrors/007")
	u.openDialog("Delete mirror")
	u.check(c.DeleteMirror(ctx, "007"))
	u.says("Mirror not found")
	u.check(c.CreateMirror(ctx, old.Settings))
	u.expectRefusal("Delete mirror", outOfDate)
	u.openDialog("Delete mirror")
	u.click("Delete mirror")
	u.says("No mirrors.")
}
