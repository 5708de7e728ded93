package queuecmd

import (
	"context"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// warnOfSharedQueue names the other topics of a queue that the user may see. After a creation with the given configs, it also names the
// settings that come from an existing queue; created is nil after an update.
func (a *queueArgs) warnOfSharedQueue(inv *core.Invocation, created map[string]string) {
	ctx, cancel := context.WithTimeout(inv.Ctx, core.QueueWarningWait)
	defer cancel()
	own, err := inv.Conn.QueueStatus(ctx, a.Stream.Name(), a.Topic.Name(), a.Name)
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
		inv.Warn("%s has joined the existing queue %s, which has %s", a.Path(), a.Name, strings.Join(inherited, ", "))
	}
	all, _ := inv.Conn.AllQueues(ctx)
	for _, q := range all {
		if q.Name == own.Name && (q.StreamID != own.StreamID || q.TopicID != own.TopicID) {
			others = append(others, q.Stream+"/"+q.Topic)
		}
	}
	if len(others) > 0 {
		inv.Warn("queue %s also consumes %s; all of its topics share the settings and the dead-letter topic", a.Name, strings.Join(others, ", "))
	}
}
