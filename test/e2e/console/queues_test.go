package console

import (
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// viewQueue follows a queue with locked and delayed messages until it is deleted.
func (u *kafkaUser) viewQueue() {
	const stream, topic, name = "mail", "outbox", "<b>../send</b>"
	ctx := u.t.Context()
	u.click("Queues")
	u.says("No queues.")
	c, err := client.Connect(ctx, u.node.ConnectionString())
	u.check(err)
	defer func() { _ = c.Close() }()
	_, err = c.EnsureTopic(ctx, stream, topic, client.TopicConfig{})
	u.check(err)
	m := client.Message{Payload: []byte("x")}
	_, err = c.Send(ctx, stream, topic, wire.Balanced(), m, m, m, m)
	u.check(err)
	u.visit("#/topics/mail.outbox/queues")
	u.click("New queue")
	u.fill("Name", name)
	u.click("Create queue")
	u.click(name)
	u.setConfig("share.record.lock.duration.ms", "1h")
	u.cells("share.record.lock.duration.ms", "3600000")
	q := c.Queue(stream, topic, name)
	received, err := q.Receive(ctx, 3, time.Minute)
	u.check(err)
	u.check(q.Acknowledge(ctx, received[0].Release(time.Hour, nil)))

	u.click("Queues")
	u.cells(name, "mail/outbox")
	u.shots("queues")
	u.click(name)
	u.heading(name)
	u.cells("0", "0", "4", "4", "2", "1", "0")
	u.says(wire.QueueOrderByKey)
	u.cells(wire.QueueAllowDelays, "false")
	u.shots("queue")
	u.click("mail/outbox")
	u.cells(name, "4", "2", "1", "0")
	u.click(name)
	u.click("Reset queue")
	u.says("has up to 4 unfinished records")
	u.choose("Reset to", "Offset")
	u.fill("Next offset to deliver", "3")
	u.shot("reset queue")
	u.confirmEffect("Reset queue", "This skips up to 3 records", "Reset anyway")
	u.cells("0", "3", "4", "1", "0", "0", "0")

	u.openDialog("Delete queue")
	u.check(c.DeleteQueue(ctx, stream, topic, name))
	u.says("Queue not found")
	for _, queue := range []string{name, ".."} {
		u.check(c.CreateQueue(ctx, stream, topic, queue, client.QueueConfig{}))
	}
	u.expectRefusal("Delete queue", outOfDate)
	u.openDialog("Delete queue")
	u.click("Delete queue")
	u.wait(`control('..') && !row('send')`)
	u.click("..")
	u.says("to change a queue with this name")
	u.offers() // its path would be that of the topic
	u.check(c.DeleteStream(ctx, stream))
	u.check(c.CreateQueue(ctx, "kafka", "orders", "jobs", client.QueueConfig{})) // for viewAsAuditor
}
