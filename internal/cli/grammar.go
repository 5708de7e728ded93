package cli

import (
	"context"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/ops/bench"
)

// grammar is the whole command line. Every flag has an explicit name, so that renaming a field changes nothing for
// users. The field of a command must not have the name of a field of Globals: newParserFor omits fields by name.
type grammar struct {
	Globals

	Up      upCmd      `cmd:"" name:"up" group:"node" help:"Start a local development server or cluster."`
	Server  serverCmd  `cmd:"" name:"server" group:"node" help:"Run a node, configured by a file, environment variables and flags."`
	Bench   benchCmd   `cmd:"" name:"bench" group:"node" help:"Measure throughput and latency."`
	Inspect debugCmd   `cmd:"" name:"debug" group:"node" help:"Inspect a node's data files."`
	Version versionCmd `cmd:"" name:"version" group:"node" help:"Print the version."`

	Stream         streamCmd         `cmd:"" name:"stream" aliases:"s" group:"data" help:"Create, list, update and delete streams."`
	Topic          topicCmd          `cmd:"" name:"topic" aliases:"t" group:"data" help:"Create, describe, configure and delete topics; produce and consume."`
	Partition      partitionCmd      `cmd:"" name:"partition" aliases:"p" group:"data" help:"Manage partitions, their replicas and their leaders."`
	Segment        segmentCmd        `cmd:"" name:"segment" aliases:"seg" group:"data" help:"Delete the oldest segments of a partition."`
	Message        messageCmd        `cmd:"" name:"message" aliases:"m" group:"data" help:"Send, poll and replay messages."`
	Consumer       consumerCmd       `cmd:"" name:"consumer" group:"data" help:"Show consumer lag and reset offsets."`
	Group          kafkaGroupCmd     `cmd:"" name:"group" group:"data" help:"List, describe, seek and delete consumer groups."`
	ConsumerOffset consumerOffsetCmd `cmd:"" name:"consumer-offset" aliases:"o,offset" group:"data" help:"Get, set and delete committed offsets."`
	ConsumerGroup  consumerGroupCmd  `cmd:"" name:"consumer-group" aliases:"g" group:"data" help:"Create, list and delete consumer groups."`
	Queue          queueCmd          `cmd:"" name:"queue" group:"data" help:"Consume a topic as a work queue, and manage queues."`
	Transaction    transactionCmd    `cmd:"" name:"transaction" aliases:"txn" group:"data" help:"List, inspect and abort transactions."`
	Schema         schemaCmd         `cmd:"" name:"schema" group:"data" help:"List, register, check, delete and copy the schemas of a registry."`

	Apply    applyCmd    `cmd:"" name:"apply" group:"system" help:"Make topics, queues, users, ACLs and quotas match a file."`
	Ping     pingCmd     `cmd:"" name:"ping" group:"system" help:"Measure the round-trip time to the server."`
	Me       meCmd       `cmd:"" name:"me" group:"system" help:"Show the current connection and user."`
	Stats    statsCmd    `cmd:"" name:"stats" group:"system" help:"Show server statistics."`
	Client   clientCmd   `cmd:"" name:"client" aliases:"c" group:"system" help:"List client connections."`
	Top      topCmd      `cmd:"" name:"top" group:"system" help:"Show a live view of nodes, topics, throughput and lag."`
	Cluster  clusterCmd  `cmd:"" name:"cluster" aliases:"cl" group:"system" help:"Show the nodes and their health; remove nodes."`
	Snapshot snapshotCmd `cmd:"" name:"snapshot" group:"system" help:"Download an archive of server diagnostics."`
	Backup   backupCmd   `cmd:"" name:"backup" group:"system" help:"Back up and restore a cluster."`
	Mirror   mirrorCmd   `cmd:"" name:"mirror" group:"system" help:"Copy topics with equal offsets from Kafka or another Whippet cluster."`
	Import   importCmd   `cmd:"" name:"import" group:"system" help:"Move streams, messages, offsets and users from Apache Iggy."`
	Tier     tierCmd     `cmd:"" name:"tier" group:"system" help:"Inspect and verify tiered storage."`
	Options  optionsCmd  `cmd:"" name:"options" group:"system" help:"List the available options of topics, streams and users."`

	User    userCmd    `cmd:"" name:"user" aliases:"u" group:"access" help:"Create, list, update and delete users."`
	ACL     aclCmd     `cmd:"" name:"acl" group:"access" help:"List, add, remove, check and import access control lists."`
	Quota   quotaCmd   `cmd:"" name:"quota" group:"access" help:"List, set, remove and import client quotas."`
	Pat     patCmd     `cmd:"" name:"pat" group:"access" help:"Create, list and delete personal access tokens."`
	Login   loginCmd   `cmd:"" name:"login" aliases:"li" group:"access" help:"Log in and save the session for later commands."`
	Logout  logoutCmd  `cmd:"" name:"logout" aliases:"lo" group:"access" help:"End the login session."`
	Session sessionCmd `cmd:"" name:"session" aliases:"sess" group:"access" help:"Show the status of the login session."`
	Context contextCmd `cmd:"" name:"context" aliases:"ctx" group:"access" help:"Manage named connection settings and logins."`

	Kubernetes kubernetesCmd `cmd:"" name:"kubernetes" group:"node" help:"Run a job of the Helm chart."`

	Completion completionCmd `cmd:"" name:"completion" group:"node" help:"Print a shell completion script."`
}

// Globals are the options of every command; the short forms are added by expandShorts, since Iggy uses
// the same letters again in its commands.
type Globals struct {
	Help        helpFlag    `name:"help" short:"h" help:"Show help."`
	HelpAll     helpFlag    `name:"help-all" help:"Show help with all commands and flags."`
	ShowVersion versionFlag `name:"version" short:"V" help:"Print the version."`

	JSON     bool       `name:"json" help:"Print one JSON document per result."`
	Quiet    bool       `name:"quiet" help:"Do not print results."`
	Debug    string     `name:"debug" placeholder:"FILE" help:"Write a debug trace to FILE, overwriting it."`
	By       string     `name:"by" enum:"auto,id,name" default:"auto" placeholder:"id|name" help:"Interpret numeric arguments as IDs or as names. Default: whichever exists."`
	Generate shellsFlag `name:"generate" placeholder:"SHELL" help:"Print a completion script for bash, elvish, fish, powershell or zsh."`

	Connect   string `name:"connect" group:"connection" placeholder:"URL" help:"Connection string, whippet://user:password@host:port, or host:port with --username or --token. Default: $$WHIPPET_CONNECT, then the active context, then a running \"whippet up\". The options below override parts of the first two."`
	Username  string `name:"username" group:"connection" placeholder:"NAME" help:"Log in as NAME. Prompts for the password unless --password is set."`
	Password  string `name:"password" group:"connection" placeholder:"TEXT" help:"Password for --username."`
	Token     string `name:"token" group:"connection" placeholder:"TOKEN" help:"Log in with a personal access token."`
	TokenName string `name:"token-name" group:"connection" placeholder:"NAME" help:"Log in with the token stored under NAME."`

	CommandConfig string `name:"command-config" group:"connection" type:"path" placeholder:"FILE" help:"Take the brokers, credentials, TLS settings and schema registry from a Kafka client.properties file."`

	Transport            string `name:"transport" group:"connection" enum:"tcp,quic,http,ws" default:"tcp" help:"tcp, quic, ws or http (${default})."`
	TCPServerAddress     string `name:"tcp-server-address" aliases:"bootstrap-server,brokers" group:"connection" default:"127.0.0.1:8090" placeholder:"HOST:PORT" help:"Comma-separated addresses of Kafka or TCP listeners (${default}). Also --bootstrap-server or --brokers."`
	TCPReconnectRetries  string `name:"tcp-reconnection-max-retries" group:"connection" default:"10" placeholder:"N" help:"Maximum number of reconnection attempts, or unlimited. Default: ${default} for the first connection, then unlimited."`
	TCPReconnectInterval string `name:"tcp-reconnection-interval" group:"connection" default:"1s" placeholder:"TIME" help:"Delay between reconnection attempts (${default})."`
	TCPTLSEnabled        bool   `name:"tcp-tls-enabled" group:"connection" help:"Use TLS."`
	TCPTLSDomain         string `name:"tcp-tls-domain" group:"connection" default:"localhost" placeholder:"NAME" help:"Expected name in the server's certificate (${default})."`
	EncryptionKey        string `name:"encryption-key" group:"connection" placeholder:"BASE64" help:"Encrypt and decrypt payloads with this AES-256-GCM key."`
	Timeout              string `name:"timeout" group:"connection" default:"30s" placeholder:"TIME" help:"Request timeout (${default})."`

	Registry registryFlags   `embed:""`
	Other    otherTransports `embed:""`
}

// otherTransports are the options of transports beside TCP. Those of buffers and windows are accepted without effect, so
// that scripts and contexts written for Iggy go on to parse.
type otherTransports struct {
	CredentialsUsername string `name:"credentials-username" hidden:""`
	CredentialsPassword string `name:"credentials-password" hidden:""`

	// KafkaListener records in a context that the address was given with --brokers.
	KafkaListener bool `name:"kafka-listener" hidden:""`

	HTTPAPIURL  string `name:"http-api-url" group:"connection" default:"http://localhost:3000" placeholder:"URL" help:"Server URL for --transport http (${default})."`
	HTTPRetries string `name:"http-retries" hidden:"" default:"3"`

	QUICClientAddress    string `name:"quic-client-address" hidden:"" default:"127.0.0.1:0"`
	QUICServerAddress    string `name:"quic-server-address" group:"connection" default:"127.0.0.1:8080" placeholder:"HOST:PORT" help:"Server address for --transport quic (${default})."`
	QUICServerName       string `name:"quic-server-name" hidden:"" default:"localhost"`
	QUICRetries          string `name:"quic-reconnection-max-retries" hidden:"" default:"10"`
	QUICInterval         string `name:"quic-reconnection-interval" hidden:"" default:"1s"`
	QUICStreams          uint64 `name:"quic-max-concurrent-bidi-streams" hidden:"" default:"10000"`
	QUICDatagrams        uint64 `name:"quic-datagram-send-buffer-size" hidden:"" default:"100000"`
	QUICInitialMTU       uint16 `name:"quic-initial-mtu" hidden:"" default:"1200"`
	QUICSendWindow       uint64 `name:"quic-send-window" hidden:"" default:"1000000"`
	QUICReceiveWindow    uint64 `name:"quic-receive-window" hidden:"" default:"1000000"`
	QUICResponseBuffer   uint64 `name:"quic-response-buffer-size" hidden:"" default:"1048576"`
	QUICKeepAlive        uint64 `name:"quic-keep-alive-interval" hidden:"" default:"5000"`
	QUICMaxIdle          uint64 `name:"quic-max-idle-timeout" hidden:"" default:"100000"`
	QUICValidate         bool   `name:"quic-validate-certificate" hidden:""`
	WebSocketAddress     string `name:"websocket-server-address" group:"connection" default:"127.0.0.1:8092" placeholder:"HOST:PORT" help:"Server address for --transport ws (${default})."`
	WebSocketMaxRetries  string `name:"websocket-reconnection-max-retries" hidden:"" default:"10"`
	WebSocketReconnectIn string `name:"websocket-reconnection-interval" hidden:"" default:"1s"`
}

// globalShorts are the letters of global options.
var globalShorts = map[rune]string{
	'q': "quiet", 'd': "debug", 'u': "username", 'p': "password", 't': "token", 'n': "token-name",
}

// errShown ends parsing after something was printed instead of running a command.
var errShown = errors.New("shown")

// newParser builds the parser of g.
func newParser(g *grammar, p Process, more ...kong.Option) (*kong.Kong, error) {
	return kong.New(g, append([]kong.Option{
		kong.Name("whippet"),
		kong.Description("A partitioned, replicated log server and its command-line client."),
		kong.Writers(p.Stdout, p.Stderr),
		kong.NoDefaultHelp(),
		kong.Vars{"ratio_rows": strings.Join(new(bench.Ratio).Names(), ", ")},
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true, WrapUpperBound: 120, FlagsLast: true}),
		kong.ExplicitGroups([]kong.Group{
			{Key: "node", Title: "Servers and tools:"},
			{Key: "data", Title: "Streams and messages:"},
			{Key: "system", Title: "Monitoring and administration:"},
			{Key: "access", Title: "Users and access:"},
			{Key: "connection", Title: "Connection:"},
		}),
		kong.Resolvers(&baseResolver{getenv: p.Getenv, stderr: p.Stderr}),
		kong.KindMapper(reflect.String, kong.MapperFunc(decodeText)),
		kong.KindMapper(reflect.Bool, boolMapper{}),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration)),
		kong.Bind(&p),
		kong.BindTo(context.Background(), (*context.Context)(nil)),
	}, more...)...)
}

// expandShorts turns the short forms of global options into the long ones, wherever the command that they stand
// in does not use the letter itself: in "-p secret message send -p 3", the first p is the password and the second
// one the partition. The order of the arguments does not change.
func expandShorts(app *kong.Application, args []string) []string {
	out := make([]string, 0, len(args)+4)
	node := app.Node
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case arg == "--":
			return append(out, args[i:]...)
		case strings.HasPrefix(arg, "--"):
			name, _, given := strings.Cut(arg[2:], "=")
			f := flagNamed(node, name)
			if f != nil && f.IsBool() && isConnectionOption(f) && !given && i+1 < len(args) && isTrueOrFalse(args[i+1]) {
				i++
				arg += "=" + args[i] // Iggy's CLI takes the value of such a flag as a word of its own
			}
			out = append(out, arg)
			if takesValue(f) && !given && i+1 < len(args) {
				i++
				out = appendValue(out, args[i])
			}
		case len(arg) > 1 && arg[0] == '-':
			var more []string
			var wants bool
			more, wants = expandGroup(node, arg)
			out = append(out, more...)
			if wants && i+1 < len(args) {
				i++
				out = appendValue(out, args[i])
			}
		default:
			out = append(out, arg)
			if child := childNamed(node, arg); child != nil {
				node = child
			}
		}
	}
	return out
}

func isTrueOrFalse(word string) bool {
	return strings.EqualFold(word, "true") || strings.EqualFold(word, "false")
}

// negative matches a number or a duration with a minus sign.
var negative = regexp.MustCompile(`^-(\d|PT?\d)`)

// appendValue adds the value of the flag that ends args. It attaches a negative one, which the parser would take for another flag.
func appendValue(args []string, value string) []string {
	if !negative.MatchString(value) {
		return append(args, value)
	}
	flag := &args[len(args)-1]
	if strings.HasPrefix(*flag, "--") {
		*flag += "="
	}
	*flag += value
	return args
}

// expandGroup rewrites one argument of short flags ("-q", "-qu", "-uname"); wants tells that the next argument is
// the value of the last of them.
func expandGroup(node *kong.Node, arg string) (out []string, wants bool) {
	for letters := []rune(arg[1:]); len(letters) > 0; letters = letters[1:] {
		r, rest := letters[0], string(letters[1:])
		f, name := flagShort(node, r), "-"+string(r)
		if f == nil {
			long, ok := globalShorts[r]
			if !ok {
				return append(out, "-"+string(letters)), false // unknown: the parser says so
			}
			f, name = flagNamed(node, long), "--"+long
		}
		switch {
		case !takesValue(f):
			out = append(out, name)
		case rest == "":
			return append(out, name), true
		case strings.HasPrefix(name, "--"):
			return append(out, name+"="+strings.TrimPrefix(rest, "=")), false
		default:
			return append(out, name+rest), false
		}
	}
	return out, false
}

func takesValue(f *kong.Flag) bool { return f != nil && !f.IsBool() && !f.IsCounter() }

func flagNamed(node *kong.Node, name string) *kong.Flag {
	for n := node; n != nil; n = n.Parent {
		for _, f := range n.Flags {
			if f.Name == name || slices.Contains(f.Aliases, name) {
				return f
			}
		}
	}
	return nil
}

func flagShort(node *kong.Node, r rune) *kong.Flag {
	for n := node; n != nil; n = n.Parent {
		for _, f := range n.Flags {
			if f.Short == r {
				return f
			}
		}
	}
	return nil
}

func childNamed(node *kong.Node, name string) *kong.Node {
	for _, c := range node.Children {
		if c.Name == name {
			return c
		}
		for _, a := range c.Aliases {
			if a == name {
				return c
			}
		}
	}
	return nil
}
