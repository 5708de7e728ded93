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
	u.check(c.CreateQueue(ctx, stream, topic, name, client.QueueConfig{LockDuration: time.Hour}))
	q := c.Queue(stream, topic, name)
	received, err := q.Receive(ctx, 3, time.Minute)
	u.check(err)
	u.check(q.Acknowledge(ctx, received[0].Release(time.Hour, nil)))

	u.says(name)
	u.shots("queues")
	u.click(name)
	u.heading(name)
	u.cells("0", "0", "4", "4", "2", "1", "0")
	u.says(wire.QueueOrderByKey)
	u.shots("queue")
	u.click("mail/outbox")
	u.cells(name, "4", "2", "1", "0")
	u.click(name)
	u.check(c.DeleteQueue(ctx, stream, topic, name))
	u.says("Queue not found")
	u.check(c.DeleteStream(ctx, stream))
}
