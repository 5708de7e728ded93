package core

import (
	"errors"
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

func IsDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// resolveKafkaName replaces the placeholder and the Kafka name by the topic's stream and its name there.
func (inv *Invocation) resolveKafkaName(conn *client.Client, stream, topic *Ident) error {
	t, err := inv.KafkaTopic(conn, topic.Typed)
	if err == nil {
		*stream, *topic = t.Stream, t.Topic
	}
	return err
}

// ResolveScope handles the optional arguments [<stream> [<topic>]]. A single name that no stream has may be a Kafka topic name, which it
// replaces by the topic's stream and its name there. It leaves any failure to the command's own request.
func (inv *Invocation) ResolveScope(conn *client.Client, stream, topic *Ident) {
	if stream.Typed == "" || topic.Typed != "" {
		return
	}
	if _, err := conn.Stream(inv.Ctx, stream.Name()); !errors.Is(err, client.ErrNotFound) {
		return
	}
	if t, err := inv.KafkaTopic(conn, stream.Typed); err == nil {
		*stream, *topic = t.Stream, t.Topic
	}
}

// KafkaTopic finds the topic with a Kafka name.
func (inv *Invocation) KafkaTopic(conn *client.Client, name string) (TopicArgs, error) {
	t, err := conn.KafkaTopic(inv.Ctx, name)
	if err != nil {
		return TopicArgs{}, inv.KafkaTopicFailed(err, "find", name)
	}
	return ArgsOf(t), nil
}

// ArgsOf returns the stream and the topic that a Kafka name denotes.
func ArgsOf(t *wire.KafkaTopic) TopicArgs {
	args := TopicArgs{StreamArg{Named(t.Stream)}, Named(t.Topic)}
	args.Topic.KafkaName = t.Name
	return args
}

// KafkaTopicArg is the argument of a command that takes a topic only by its Kafka name.
type KafkaTopicArg struct {
	Name string `arg:"" name:"topic" help:"Topic name."`
}

// Resolve connects and finds the topic.
func (a KafkaTopicArg) Resolve(inv *Invocation) (TopicArgs, error) {
	conn, err := inv.Connect()
	if err != nil {
		return TopicArgs{}, err
	}
	return inv.KafkaTopic(conn, a.Name)
}

// KafkaTopicFailed explains why an action on the topic with a Kafka name failed.
func (inv *Invocation) KafkaTopicFailed(err error, action, name string) error {
	refusal, refused := errors.AsType[*wire.Refusal](err)
	switch {
	case refused && refusal.Code == wire.ErrUnsupportedOptionKey:
		return &AdvisedError{
			Failed(err, "%s topic %s", action, name).Error(),
			"Run \"whippet topic describe TOPIC --all\" to see Kafka's configs, and \"whippet options topic\" for Whippet's options.",
		}
	case refused:
		return Failed(errors.New(refusal.Reason), "%s topic %s", action, name) // the general advice for its code would mislead
	case errors.Is(err, wire.ErrTopicNameAlreadyExists):
		return fmt.Errorf("topic %s already exists", name)
	case !errors.Is(err, wire.ErrTopicIdNotFound):
		return Failed(NeedsKafkaNames(err), "%s topic %s", action, name)
	}
	advice := "Run \"whippet topic list\" to see what exists."
	if !inv.Plan.OnKafkaListener() && inv.isStream(name) { // the audit log would show the lookup as a denial
		advice = fmt.Sprintf("%s is a stream. Run \"whippet topic list %[1]s\" to see its topics.", localnode.Quote(name))
	}
	return &AdvisedError{(&NotFoundError{"topic " + name, wire.ErrTopicNameNotFound, inv.Out.Terse}).Error(), advice}
}

func (inv *Invocation) isStream(name string) bool {
	_, err := inv.Conn.Stream(inv.Ctx, name)
	return err == nil
}

// NeedsKafkaNames explains the error of a server that lacks the commands for Kafka's names.
func NeedsKafkaNames(err error) error {
	if NoExtension(err) {
		return fmt.Errorf("this needs a TCP, QUIC or WebSocket connection to a cluster that runs a release after Whippet 0.2 (%w)", err)
	}
	return err
}
