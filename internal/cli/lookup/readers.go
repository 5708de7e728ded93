package lookup

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// ReaderArgs name a consumer or a group that there is.
type ReaderArgs struct {
	core.TopicArgs `embed:""`
	Consumer       core.Ident `arg:"" name:"consumer" help:"ID or name of the consumer or group."`
	Kind           string     `name:"kind" short:"k" enum:"any,consumer,c,consumer-group,cg,kafka-group,kg" default:"any" help:"consumer (c), consumer-group (cg) or kafka-group (kg); required only if several have this name."`
}

// Find gives nil when there is none. Without a kind, it finds a Kafka group only if nothing else has the name.
func (a *ReaderArgs) Find(ctx context.Context, conn *client.Client) (*core.Reader, error) {
	list := core.Readers
	if core.ConsumerKinds[a.Kind] == wire.ConsumerExternalGroup {
		list = core.ExternalReaders
	}
	all, err := list(ctx, conn, a.TopicArgs)
	if err != nil {
		return nil, core.Failed(err, "look up consumer %s of %s", a.Consumer, a.TopicArgs)
	}
	all = slices.DeleteFunc(all, func(r core.Reader) bool {
		kind := core.ConsumerKinds[a.Kind]
		return kind != 0 && r.Kind != kind || !r.Is(a.Consumer.Identifier)
	})
	switch len(all) {
	case 0:
		return a.findKafkaGroup(ctx, conn)
	case 1:
		return &all[0], nil
	}
	return nil, core.BadUsage("%s has both a group and a consumer %s: choose one with --kind", a.TopicArgs, a.Consumer)
}

func (a *ReaderArgs) findKafkaGroup(ctx context.Context, conn *client.Client) (*core.Reader, error) {
	if kind := core.ConsumerKinds[a.Kind]; kind != 0 && kind != wire.ConsumerKafkaGroup {
		return nil, nil
	}
	all, err := core.KafkaReaders(ctx, conn, a.TopicArgs)
	if err != nil {
		return nil, core.Failed(err, "look up Kafka group %s of %s", a.Consumer, a.TopicArgs)
	}
	if i := slices.IndexFunc(all, func(r core.Reader) bool { return r.Name == a.Consumer.Typed }); i >= 0 {
		return &all[i], nil
	}
	return nil, nil
}

// ExplainMissing returns the error for an unknown consumer. The name may be a queue's, since "consumer lag" lists those too.
func (a *ReaderArgs) ExplainMissing(inv *core.Invocation) error {
	missing := fmt.Errorf("%s has no consumer or group %s", a.TopicArgs, a.Consumer)
	if _, err := inv.Conn.QueueStatus(inv.Ctx, a.Stream.Name(), a.Topic.Name(), a.Consumer.Typed); err != nil {
		return missing
	}
	return core.WithAdvice(missing.Error(), `It has a queue of that name. Use "whippet queue get" and "whippet queue reset".`)
}
