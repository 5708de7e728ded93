package cli

import (
	"context"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// queueWarningWait limits the requests that only serve a warning. Their failure does not fail the command.
const queueWarningWait = 3 * time.Second

// warnOfSharedQueue names the other topics of a queue that the user may see. After a creation with the given configs, it also names the
// settings that come from an existing queue; created is nil after an update.
func (a *queueArgs) warnOfSharedQueue(inv *invocation, created map[string]string) {
	ctx, cancel := context.WithTimeout(inv.ctx, queueWarningWait)
	defer cancel()
	own, err := inv.conn.QueueStatus(ctx, a.Stream.name(), a.Topic.name(), a.Name)
	if err != nil {
		return
	}
	var inherited, others []string
	for _, c := range metadata.QueueConfigs {
		if value, ok := own.Configs[c.Name]; ok && created[c.Name] == "" && value != c.Default(&metadata.Queue{Native: true}) {
			inherited = append(inherited, c.Name+"="+value)
		}
	}
	if created != nil && len(inherited) > 0 {
		inv.warn("%s has joined the existing queue %s, which has %s", a.path(), a.Name, strings.Join(inherited, ", "))
	}
	all, _ := inv.conn.AllQueues(ctx)
	for _, q := range all {
		if q.Name == own.Name && (q.StreamID != own.StreamID || q.TopicID != own.TopicID) {
			others = append(others, q.Stream+"/"+q.Topic)
		}
	}
	if len(others) > 0 {
		inv.warn("queue %s also consumes %s; all of its topics share the settings and the dead-letter topic", a.Name, strings.Join(others, ", "))
	}
}

// queueNames returns the names of a topic's queues for a warning, or none if they cannot be read.
func queueNames(ctx context.Context, conn *client.Client, t topicArgs) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, queueWarningWait)
	defer cancel()
	queues, _ := conn.Queues(ctx, t.Stream.name(), t.Topic.name())
	for _, q := range queues {
		names = append(names, q.Name)
	}
	return names
}
