package hints

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/groupcmd"
	"github.com/whippetmq/whippet/internal/cli/help"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

const unavailableHint = "Run \"whippet cluster status\" to find nodes that are down and partitions without a leader.\n" +
	"If there are none, the user may be over a quota: see \"whippet quota list\", or raise --timeout."

// Advice is what a user can do about an error of the command of node, or nothing.
func Advice(node *kong.Node, err error) string {
	var le *client.LinkError
	switch {
	case errors.Is(err, client.ErrOutcomeUnknown) && node != nil && (node.Name == "produce" || node.Name == "send"):
		return "It may have taken effect. Check the current state before you repeat the command.\n" + unavailableHint
	case errors.Is(err, client.ErrOutcomeUnknown):
		return "It may have taken effect. Check the current state before you repeat the command.\n" +
			"Run \"whippet cluster status\" to find nodes that are down and partitions without a leader. " +
			`If one stays offline, see "whippet partition recover".`
	case errors.Is(err, wire.ErrStalePin):
		return "The name or ID may belong to another object now. Check it before you run the command again."
	case errors.Is(err, connect.ErrMissingCredentials):
		return "Start a local server with \"whippet up\", or name one with --brokers HOST:9092 or --command-config client.properties.\n" +
			"The TCP listener needs a login: --connect whippet://user:password@host:port (or WHIPPET_CONNECT), --username and --password,\n" +
			"--token, WHIPPET_TOKEN, or WHIPPET_USERNAME and WHIPPET_PASSWORD. A login with --issuer works only with --brokers or over HTTP."
	case errors.As(err, &le) && le.Op == "dial" && connect.ClosedByPeer(err), errors.As(err, new(tls.RecordHeaderError)):
		return "The server ended the handshake. Use TLS only if this listener has it, and the reverse: tcp.tls is separate from kafka.tls."
	case errors.Is(err, wire.ErrTimestampOutOfRange) && node != nil && node.Name == "produce":
		return "A record's timestamp, or this machine's clock, is outside what the topic's message.timestamp configs allow."
	case errors.Is(err, connect.ErrLoginTimeout) && !errors.Is(err, io.EOF) && !errors.As(err, new(*tls.CertificateVerificationError)):
		return "Is a server running at that address? If so, the cluster may have lost quorum: logins require a majority of the nodes. " +
			"\"whippet cluster health\" works without one."
	case errors.Is(err, wire.ErrInvalidCredentials):
		return "Check the username and password.\n" +
			"If no root password was configured, the generated one is in the file root.password in the data directory.\n" +
			"To reset it, run \"whippet server --reset-root-password\"."
	case errors.Is(err, wire.ErrUnauthorized) && node != nil && node.Name == "produce":
		return "The user needs an ACL that allows Write on the topic, or the permission send_messages.\n" + core.ACLHint
	case errors.Is(err, wire.ErrUnauthorized) && node != nil && node.Name == "consume":
		return "The user needs an ACL that allows Read on the topic, or the permission poll_messages.\n" + core.ACLHint
	case errors.Is(err, wire.ErrUnauthorized) && changesGroup(node):
		return "Changing a group that another user has created needs an ACL on the group, or the permission manage_topics.\n" + core.ACLHint
	case errors.Is(err, wire.ErrUnauthorized):
		return "The user lacks a required permission. Run \"whippet user get NAME\" to see its permissions.\n" + core.ACLHint
	case errors.Is(err, wire.ErrInvalidOptionValue), errors.Is(err, wire.ErrUnsupportedOptionKey):
		return "Run \"whippet options topic\" to see the topic options and their values."
	case errors.Is(err, wire.ErrTooManyPartitions): // the protocol has one code for both limits
		return "If the count is within that range, the cluster has reached metadata.partitions_max, or a node needs more memory.\n" +
			"The node's log has the limit, under \"partitions refused\"."
	case errors.Is(err, wire.ErrInvalidTopicSize):
		return "Set --max-topic-size to at least 1MiB, or to at least the segment size if the topic was created with --set segment_size=SIZE."
	case errors.Is(err, wire.ErrFeatureUnavailable) && resizesTopic(node): // protocol 0.11 has no code for this
		return "The partition count of a topic that was created with partition_resize_policy=fixed cannot change."
	case node != nil && node.Name == "up" && strings.Contains(err.Error(), "address already in use"): // what the node said
		return "The port is in use. Choose another with --base-port, or use --base-port 0 for any free port."
	case temporaryCertificate(err):
		return "The node has only a temporary certificate. Give it one in tcp.tls or quic.certificate. On a trusted network, you can add\n" +
			"validate_certificate=false to a connection string for QUIC, or tls_validate_certificate=false to one for WebSocket."
	case errors.As(err, new(x509.HostnameError)):
		return "Connect with a host name that is in the certificate, or set the expected name in the connection string: tls_domain=NAME"
	case errors.As(err, new(x509.CertificateInvalidError)): // it says itself what is wrong, such as that it has expired
		return ""
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "If the certificate is from a private CA, name the CA file in --command-config or in the connection string:\n" +
			"whippet://user:password@host:port?tls=true&tls_ca_file=ca.crt"
	case errors.Is(err, io.EOF) && (errors.Is(err, wire.ErrCannotEstablishConnection) || errors.Is(err, connect.ErrLoginTimeout)):
		// Plaintext to TLS.
		return "The server closed the connection immediately. If it requires TLS, use whippet://user:password@host:port?tls=true"
	case errors.As(err, &le) && le.Op == "dial":
		return "Is a server running at that address? Start one with \"whippet up\", or set the address with --brokers or --connect."
	case errors.Is(err, client.ErrNotFound) && node != nil:
		return WhatThereIs(node, err)
	case errors.Is(err, wire.ErrInvalidKeyValueLength) && node != nil && node.Name == "produce":
		return "Set the key with --key, --key-separator or a format with %k."
	case errors.Is(err, wire.ErrInvalidKeyValueLength):
		return "Set the key with --message-key."
	case errors.Is(err, wire.ErrCannotReadMessage):
		return `Run "whippet cluster status" to find partitions without a leader, and "whippet tier verify" if the topic is tiered. ` +
			`"whippet partition recover" saves what is left of a lost or corrupt partition.`
	case errors.Is(err, client.ErrUnavailable) && node != nil && !strings.HasPrefix(core.PathOf(node), "whippet cluster"):
		return unavailableHint
	}
	return ""
}

// resizesTopic reports whether node is a command that adds or deletes partitions.
func resizesTopic(node *kong.Node) bool {
	return node != nil && slices.Contains([]string{"whippet partition create", "whippet partition delete"}, core.PathOf(node))
}

// Missing finds out what it is that a command did not find: of some things servers say only that they are not there.
func Missing(inv *core.Invocation, node *kong.Node, err error) error {
	stream, topic := core.IdentOf(node, "stream"), core.IdentOf(node, "topic")
	if inv.Conn == nil || stream == nil || stream.Typed == "" || !errors.Is(err, client.ErrNotFound) {
		return err
	}
	notFound := func(object string, codes ...wire.ErrorCode) error {
		i := slices.IndexFunc(codes, func(code wire.ErrorCode) bool { return errors.Is(err, code) })
		return &core.NotFoundError{Object: object, Code: codes[max(i, 0)], Terse: inv.Out.Terse}
	}
	if _, e := inv.Conn.Stream(inv.Ctx, stream.Name()); errors.Is(e, client.ErrNotFound) {
		return notFound("stream "+stream.String(), wire.ErrStreamIdNotFound, wire.ErrStreamNameNotFound)
	}
	if topic == nil || topic.Typed == "" {
		return err
	}
	path := core.TopicArgs{StreamArg: core.StreamArg{Stream: *stream}, Topic: *topic}.Path()
	t, e := inv.Conn.Topic(inv.Ctx, stream.Name(), topic.Name())
	switch {
	case errors.Is(e, client.ErrNotFound):
		return notFound("topic "+path, wire.ErrTopicIdNotFound, wire.ErrTopicNameNotFound)
	case e == nil && errors.Is(err, wire.ErrPartitionNotFound):
		return fmt.Errorf("%w: the topic has %s", err, render.Plural(t.PartitionsCount, "partition"))
	case e == nil && core.IdentOf(node, "group") != nil && !errors.Is(err, wire.ErrConsumerGroupMemberNotFound):
		return notFound(fmt.Sprintf("consumer group %s on %s", core.IdentOf(node, "group"), path),
			wire.ErrConsumerGroupIdNotFound, wire.ErrConsumerGroupNameNotFound)
	}
	return err
}

// WhatThereIs returns a hint on how to list or create what a command did not find.
func WhatThereIs(node *kong.Node, err error) string {
	stream, topic := typed(node, "stream"), typed(node, "topic")
	preface, list, create := "", "whippet stream list", "whippet stream create "+stream
	switch {
	case errors.Is(err, wire.ErrStreamIdNotFound), errors.Is(err, wire.ErrStreamNameNotFound):
		if hint := apart("Stream and topic", stream); hint != "" {
			return hint
		}
		if hint := listHint(node); hint != "" {
			preface = "Two names are a stream and a topic. " + hint + "\n"
		}
	case errors.Is(err, wire.ErrConsumerOffsetNotFound):
		if cmd, ok := node.Target.Addr().Interface().(*groupcmd.OffsetDeleteCmd); ok && !cmd.Group() {
			return fmt.Sprintf("If %s is a consumer group, add --kind consumer-group.", typed(node, "consumer"))
		}
		return ""
	case errors.Is(err, wire.ErrPartitionNotFound) && stream == "":
		return fmt.Sprintf("Partition IDs start at 0. Run \"whippet topic describe %s\" to see the partitions.", topic)
	case errors.Is(err, wire.ErrPartitionNotFound):
		return fmt.Sprintf("Partition IDs start at 0. Run \"whippet topic get %s\" to see the partition count.",
			strings.TrimSpace(stream+" "+topic))
	case errors.Is(err, wire.ErrConsumerGroupIdNotFound), errors.Is(err, wire.ErrConsumerGroupNameNotFound):
		if cmd, ok := node.Target.Addr().Interface().(*groupcmd.ConsumerGroupDeleteCmd); ok && !cmd.Kafka {
			return fmt.Sprintf("Run \"whippet consumer-group list %s %s\" to see what exists.\nTo delete a Kafka group, add --kafka.", stream, topic)
		}
		list = fmt.Sprintf("whippet consumer-group list %s %s", stream, topic)
		create = fmt.Sprintf("whippet consumer-group create %s %s NAME", stream, topic)
	case errors.Is(err, wire.ErrTopicIdNotFound), errors.Is(err, wire.ErrTopicNameNotFound):
		if hint := cmp.Or(apart("Stream and topic", stream), apart("Topic and partition", topic)); hint != "" {
			return hint
		}
		list, create = "whippet topic list "+stream, fmt.Sprintf("whippet topic create %s %s 1", stream, topic)
	default:
		return ""
	}
	if node.Name == "delete" {
		return preface + fmt.Sprintf("Run \"%s\" to see what exists.", list)
	}
	return preface + fmt.Sprintf("Run \"%s\" to see what exists, or \"%s\" to create it.", list, create)
}

// apart tells how to write two arguments that are written as one, in the way in which "cluster status" shows them.
func apart(what, argument string) string {
	if first, second, ok := strings.Cut(argument, "/"); ok {
		return fmt.Sprintf("%s are separate arguments: %s %s", what, first, second)
	}
	return ""
}

// typed is an argument of a command as a shell takes it, or nothing.
func typed(node *kong.Node, name string) string {
	if id := core.IdentOf(node, name); id != nil {
		return localnode.Quote(id.Typed) // 007 is not 7
	}
	for _, p := range node.Positional {
		if p.Name == name {
			return localnode.Quote(fmt.Sprint(p.Target.Interface()))
		}
	}
	return ""
}

// Instead is what could be meant by arguments that the parser did not take, or nothing.
// inFullGrammar returns the counterpart of a node in a model that has all commands.
func Instead(node *kong.Node, arguments []*kong.Positional, err error, inFullGrammar func(*kong.Node) *kong.Node) string {
	text := err.Error()
	if word, ok := strings.CutPrefix(text, "unexpected argument "); ok && !node.Leaf() {
		word, _, _ = strings.Cut(word, ",")
		return commandsLike(node, inFullGrammar(node), word)
	}
	if hint := kafkaFlagHint(node, text); hint != "" {
		return hint
	}
	if word, ok := strings.CutPrefix(text, "unknown flag --"); ok && !strings.Contains(word, "did you mean") {
		return flagsLike(node, word)
	}
	var lines []string
	if hint := listHint(node); hint != "" && (strings.HasPrefix(text, "unexpected argument ") || strings.Contains(text, "<partitions>")) {
		lines = append(lines, hint)
	}
	if strings.HasPrefix(text, "expected \"<") {
		if hint := apart("Stream and topic", typed(node, "stream")); hint != "" {
			return hint
		}
		for _, p := range arguments {
			if name := "<" + p.Name + ">"; strings.Contains(text, name) {
				lines = append(lines, name+": "+p.Help)
			}
		}
	}
	return strings.Join(lines, "\n")
}

// otherWords are what other tools call the commands and flags.
var otherWords = map[string]string{
	"publish": "produce", "pub": "produce", "send": "produce", "subscribe": "consume", "sub": "consume", "read": "consume",
	"tail": "consume", "poll": "consume", "produce": "send", "consume": "poll",
	"ls": "list", "rm": "delete", "remove": "delete", "drop": "delete", "show": "describe", "describe": "get", "info": "describe",
	"add": "create", "new": "create", "start": "up", "groups": "group", "profile": "context", "alter": "alter-config", "status": "health",
	"beginning": "first", "earliest": "first", "latest": "last",
	"limit": "count", "max": "count", "since": "timestamp",
}

// mostFound is how much is listed of what could be meant.
const mostFound = 3

// commandsLike finds commands of that name, or what other tools call so, below node or else anywhere.
func commandsLike(node, inFullGrammar *kong.Node, word string) string {
	names := []string{word, otherWords[word], otherWords[otherWords[word]]}
	for n := inFullGrammar; n != nil; n = n.Parent {
		var found []string
		for _, leaf := range help.PreferFeatured(slices.DeleteFunc(n.Leaves(true), func(leaf *kong.Node) bool {
			benchmark := n.Parent == nil && strings.HasPrefix(core.CommandOf(leaf), "bench ") // named after what it measures
			return benchmark || !slices.Contains(names, leaf.Name) && !slices.Contains(names, leaf.Parent.Name)
		})) {
			found = append(found, "\""+core.PathOf(leaf)+"\"")
		}
		if len(found) > 0 {
			return there(found)
		}
	}
	if node.Parent == nil {
		return ""
	}
	return fmt.Sprintf("The subcommands of \"%s\" are: %s.", core.PathOf(node), SubcommandList(node))
}

func SubcommandList(node *kong.Node) string {
	var names []string
	for _, c := range help.PreferFeatured(node.Children) {
		names = append(names, c.Name)
	}
	return strings.Join(names, ", ")
}

// there lists what there is, and not more than a few.
func there(found []string) string {
	last := len(found) - 1
	switch {
	case last < 0:
		return ""
	case last == 0:
		return "Did you mean " + found[0] + "?"
	case last >= mostFound:
		return "Did you mean " + strings.Join(found[:mostFound], ", ") + " or a similar one?"
	}
	return "Did you mean " + strings.Join(found[:last], ", ") + " or " + found[last] + "?"
}

// flagsLike finds what else a command takes whose name has a word in common with a flag that it does not have.
func flagsLike(node *kong.Node, flag string) string {
	if strings.HasPrefix(flag, "compression") && strings.HasPrefix(core.PathOf(node), "whippet topic ") && core.FlagNamed(node, "set") != nil {
		return "To make the server compress, use --set " + wire.OptCompressionType + "=zstd or lz4."
	}
	words := strings.Split(flag, "-")
	for _, w := range words {
		if ours, ok := otherWords[w]; ok {
			words = append(words, ours)
		}
	}
	like := func(name string) bool {
		return slices.ContainsFunc(strings.Split(name, "-"), func(w string) bool { return len(w) > 2 && slices.Contains(words, w) })
	}
	var found []string
	for _, p := range node.Positional {
		if like(p.Name) {
			found = append(found, p.Summary()+" (an argument, without dashes)")
		}
	}
	for _, f := range node.Flags {
		if !f.Hidden && like(f.Name) {
			found = append(found, "--"+f.Name)
		}
	}
	return there(found)
}

var MissingTopic = regexp.MustCompile(`^expected "<(stream|topic)>`)

// listHint tells how a command takes several topics, or is empty.
func listHint(node *kong.Node) string {
	if f := core.FlagNamed(node, "topics"); f == nil || !f.Tag.Has("selects") {
		return ""
	}
	return "For several topics, use --topics A,B."
}

// ExplainKafkaName adds advice to the error for a missing stream, if its name is that of a Kafka topic.
func ExplainKafkaName(inv *core.Invocation, node *kong.Node, err error) error {
	stream := core.IdentOf(node, "stream")
	if inv.Conn == nil || stream == nil || !errors.Is(err, wire.ErrStreamIdNotFound) && !errors.Is(err, wire.ErrStreamNameNotFound) {
		return err
	}
	t, lookup := inv.Conn.KafkaTopic(inv.Ctx, stream.Typed)
	if lookup != nil || core.IdentOf(node, "topic") == nil {
		return err
	}
	if len(node.Positional) == 2 { // rpk takes a list of topics
		advice := t.Name + " is a Kafka topic name, and this command takes only one. Two names are a stream and a topic.\n" + listHint(node)
		return core.WithAdvice(err.Error(), strings.TrimSpace(advice))
	}
	return core.WithAdvice(err.Error(),
		fmt.Sprintf("%s is a Kafka topic name. With these arguments, write its stream and topic instead: %s %s",
			t.Name, localnode.Quote(t.Stream), localnode.Quote(t.Topic)))
}

// changesGroup reports whether a command resets or deletes a consumer group.
func changesGroup(node *kong.Node) bool {
	return node != nil && node.Parent != nil &&
		slices.Contains([]string{"group", "consumer", "consumer-group", "consumer-offset"}, node.Parent.Name) &&
		slices.Contains([]string{"seek", "reset", "set", "copy", "delete", "offset-delete"}, node.Name)
}

// temporaryCertificate reports whether an error refuses the certificate that a node generates at its start, which no client can trust.
func temporaryCertificate(err error) bool {
	refused, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(refused.UnverifiedCertificates) == 0 {
		return false
	}
	return refused.UnverifiedCertificates[0].Subject.CommonName == config.TemporaryCertificateName
}
