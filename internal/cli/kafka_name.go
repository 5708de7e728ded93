package cli

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// One Kafka topic name can replace the arguments <stream> <topic>. A command line has that form if it is one required argument short,
// so every command line that is complete with a stream keeps its meaning.

// argumentList is a command line after expandShorts, divided without parsing its values.
type argumentList struct {
	node  *kong.Node
	words []int // the indexes of the command's arguments
	flags []int // the indexes of its flags, without their values
}

func scanArguments(app *kong.Application, args []string) argumentList {
	line, literal := argumentList{node: app.Node}, false
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--" && pathOf(line.node) == "whippet queue work": // the rest is another program's command line
			return line
		case arg == "--" && !literal:
			literal = true
		case len(arg) > 1 && arg[0] == '-' && !literal:
			line.flags = append(line.flags, i)
			f := flagNamed(line.node, strings.TrimPrefix(arg, "--"))
			if letters := []rune(arg); len(letters) == 2 {
				f = flagShort(line.node, letters[1])
			}
			if takesValue(f) {
				i++
			}
		case childNamed(line.node, arg) != nil:
			line.node, line.flags = childNamed(line.node, arg), nil
		default:
			line.words = append(line.words, i)
		}
	}
	return line
}

// withKafkaName adds a placeholder for the stream if the arguments have a Kafka name, and reports whether they do.
func withKafkaName(app *kong.Application, args []string) ([]string, bool) {
	line := scanArguments(app, args)
	wanted := slices.DeleteFunc(slices.Clone(line.node.Positional), func(p *kong.Value) bool { return !p.Required })
	at := slices.IndexFunc(wanted, func(p *kong.Value) bool { return p.Name == "topic" }) - 1
	if last := len(wanted) - 1; at >= 0 && wanted[last].Name == "receipt" && len(line.words) > last {
		if _, err := wire.ParseReceipt(args[line.words[last-1]]); err == nil {
			line.words = line.words[:last] // the receipts begin in the place of the queue, and count as one argument
		}
	}
	if at < 0 || wanted[at].Name != "stream" || len(line.words) != len(wanted)-1 || !metadata.ValidKafkaName(args[line.words[at]]) {
		return args, false
	}
	for i, word := range line.words[at:] {
		if kind := wanted[at+1+i].Target.Kind(); (kind == reflect.Uint32 || kind == reflect.Uint64) && !isDigits(args[word]) {
			return args, false // it is the last argument that is missing
		}
	}
	return slices.Insert(slices.Clone(args), line.words[at], metadata.KafkaStream), true
}

// expandPartitionsShort makes -p mean --partitions, as in rpk, if it has a number and "topic create" has only a Kafka name. Anywhere else
// it remains short for --password. It precedes expandShorts.
func expandPartitionsShort(app *kong.Application, args []string) []string {
	line := scanArguments(app, expandShorts(app, args))
	if pathOf(line.node) != "whippet topic create" || len(line.words) > 1 {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		value, short := strings.CutPrefix(arg, "-p")
		value = strings.TrimPrefix(value, "=")
		long := "--partitions=" + value
		if arg == "-p" && i+1 < len(args) {
			value, long = args[i+1], "--partitions"
		}
		if !short || !isDigits(value) && value != "-1" {
			continue
		}
		// It must be a flag of the command: neither before its name, nor the value of another flag.
		prefix := expandShorts(app, args[:i+1])
		if before := scanArguments(app, prefix); before.node == line.node && slices.Contains(before.flags, len(prefix)-1) {
			args[i] = long
		}
	}
	return args
}

// expandGroupAlias makes g mean "group", as in rpk, in the command lines that "consumer-group" has never accepted and that cannot be an
// incomplete change: those with a subcommand that it lacks, and "list" without arguments.
func expandGroupAlias(app *kong.Application, args []string) []string {
	scan := func(args []string) argumentList { return scanArguments(app, expandShorts(app, args)) }
	for i, arg := range args {
		if arg != "g" || commandOf(scan(args[:i+1]).node) != "consumer-group" {
			continue
		}
		other := slices.Replace(slices.Clone(args), i, i+1, "group")
		if line := scan(other); commandOf(line.node) == "group list" && len(line.words) == 0 ||
			line.node.Leaf() && slices.Contains([]string{"describe", "seek", "offset-delete"}, args[i+1]) {
			return other
		}
		break
	}
	return args
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// resolveKafkaName replaces the placeholder and the Kafka name by the topic's stream and its name there.
func (inv *invocation) resolveKafkaName(conn *client.Client, stream, topic *ident) error {
	t, err := inv.kafkaTopic(conn, topic.text)
	if err == nil {
		*stream, *topic = t.Stream, t.Topic
	}
	return err
}

// resolveScope handles the optional arguments [<stream> [<topic>]]. A single name that no stream has may be a Kafka topic name, which it
// replaces by the topic's stream and its name there. It leaves any failure to the command's own request.
func (inv *invocation) resolveScope(conn *client.Client, stream, topic *ident) {
	if stream.text == "" || topic.text != "" {
		return
	}
	if _, err := conn.Stream(inv.ctx, stream.name()); !errors.Is(err, client.ErrNotFound) {
		return
	}
	if t, err := inv.kafkaTopic(conn, stream.text); err == nil {
		*stream, *topic = t.Stream, t.Topic
	}
}

// kafkaTopic finds the topic with a Kafka name.
func (inv *invocation) kafkaTopic(conn *client.Client, name string) (topicArgs, error) {
	t, err := conn.KafkaTopic(inv.ctx, name)
	if err != nil {
		return topicArgs{}, inv.kafkaTopicFailed(err, "find", name)
	}
	return argsOf(t), nil
}

// argsOf returns the stream and the topic that a Kafka name denotes.
func argsOf(t *wire.KafkaTopic) topicArgs {
	args := topicArgs{streamArg{named(t.Stream)}, named(t.Topic)}
	args.Topic.kafkaName = t.Name
	return args
}

// kafkaTopicArg is the argument of a command that takes a topic only by its Kafka name.
type kafkaTopicArg struct {
	Name string `arg:"" name:"topic" help:"Topic name."`
}

// resolve connects and finds the topic.
func (a kafkaTopicArg) resolve(inv *invocation) (topicArgs, error) {
	conn, err := inv.connect()
	if err != nil {
		return topicArgs{}, err
	}
	return inv.kafkaTopic(conn, a.Name)
}

// advisedError comes with its own advice.
type advisedError struct{ text, advice string }

func (e *advisedError) Error() string  { return e.text }
func (e *advisedError) Advice() string { return e.advice }

// kafkaTopicFailed explains why an action on the topic with a Kafka name failed.
func (inv *invocation) kafkaTopicFailed(err error, action, name string) error {
	refusal, refused := errors.AsType[*wire.Refusal](err)
	switch {
	case refused && refusal.Code == wire.ErrUnsupportedOptionKey:
		return &advisedError{
			failed(err, "%s topic %s", action, name).Error(),
			"Run \"whippet topic describe TOPIC --all\" to see Kafka's configs, and \"whippet options topic\" for Whippet's options.",
		}
	case refused:
		return failed(errors.New(refusal.Reason), "%s topic %s", action, name) // the general advice for its code would mislead
	case errors.Is(err, wire.ErrTopicNameAlreadyExists):
		return fmt.Errorf("topic %s already exists", name)
	case !errors.Is(err, wire.ErrTopicIdNotFound):
		return failed(needsKafkaNames(err), "%s topic %s", action, name)
	}
	advice := "Run \"whippet topic list\" to see what exists."
	if !inv.plan.OnKafkaListener() && inv.isStream(name) { // the audit log would show the lookup as a denial
		advice = fmt.Sprintf("%s is a stream. Run \"whippet topic list %[1]s\" to see its topics.", localnode.Quote(name))
	}
	return &advisedError{(&notFoundError{"topic " + name, wire.ErrTopicNameNotFound, inv.out.Terse}).Error(), advice}
}

func (inv *invocation) isStream(name string) bool {
	_, err := inv.conn.Stream(inv.ctx, name)
	return err == nil
}

// needsKafkaNames explains the error of a server that lacks the commands for Kafka's names.
func needsKafkaNames(err error) error {
	if noExtension(err) {
		return fmt.Errorf("this needs a TCP, QUIC or WebSocket connection to a cluster that runs a release after Whippet 0.2 (%w)", err)
	}
	return err
}

// explainKafkaName adds advice to the error for a missing stream, if its name is that of a Kafka topic.
func (inv *invocation) explainKafkaName(node *kong.Node, err error) error {
	stream := identOf(node, "stream")
	if inv.conn == nil || stream == nil || !errors.Is(err, wire.ErrStreamIdNotFound) && !errors.Is(err, wire.ErrStreamNameNotFound) {
		return err
	}
	t, lookup := inv.conn.KafkaTopic(inv.ctx, stream.text)
	if lookup != nil || identOf(node, "topic") == nil {
		return err
	}
	if len(node.Positional) == 2 { // rpk takes a list of topics
		advice := t.Name + " is a Kafka topic name, and this command takes only one. Two names are a stream and a topic.\n" + listHint(node)
		return &advisedError{err.Error(), strings.TrimSpace(advice)}
	}
	return &advisedError{err.Error(), fmt.Sprintf("%s is a Kafka topic name. With these arguments, write its stream and topic instead: %s %s",
		t.Name, localnode.Quote(t.Stream), localnode.Quote(t.Topic))}
}
