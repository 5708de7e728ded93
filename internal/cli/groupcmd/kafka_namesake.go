package groupcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// refuseKafkaNamesake stops a change to an Iggy consumer or group if a Kafka group of the topic has its name, and --kind does not decide.
func refuseKafkaNamesake(inv *core.Invocation, t core.TopicArgs, consumer core.Ident) error {
	if inv.Given["kind"] || inv.Name == core.IggyName {
		return nil
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	groups, err := core.KafkaReaders(ctx, inv.Conn, t)
	if slices.ContainsFunc(groups, func(r core.Reader) bool { return r.Name == consumer.Typed }) {
		return core.WithAdvice(
			fmt.Sprintf("%s is a Kafka group on %s, but this would change an Iggy consumer of that name", consumer, t.Path()),
			fmt.Sprintf("For the Kafka group, add --kind kafka-group or use \"whippet group seek %s\". Otherwise add --kind consumer or "+
				"--kind consumer-group.", localnode.Quote(consumer.Typed)),
		)
	}
	if err != nil && !core.Concealed(err) && !errors.Is(err, client.ErrNotFound) {
		inv.Warn("cannot tell whether %s is a Kafka group, which needs --kind kafka-group: %v", consumer, err)
	}
	return nil
}

// warnOfKafkaNamesake is for the deletion of an Iggy group, which is also the last step of its move to a Kafka group of the same name.
func warnOfKafkaNamesake(inv *core.Invocation, t core.TopicArgs, group core.Ident) {
	if inv.Name == core.IggyName || inv.Globals.JSON || inv.Globals.Quiet {
		return
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	if groups, _ := core.KafkaReaders(ctx, inv.Conn, t); slices.ContainsFunc(groups,
		func(r core.Reader) bool { return r.Name == group.Typed }) {
		inv.Warn("this applies to an Iggy group; for the Kafka group, use \"whippet group delete %s\"", localnode.Quote(group.Typed))
	}
}
