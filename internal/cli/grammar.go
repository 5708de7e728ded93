package cli

import (
	"context"
	"reflect"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/accesscmd"
	"github.com/whippetmq/whippet/internal/cli/applycmd"
	"github.com/whippetmq/whippet/internal/cli/argv"
	"github.com/whippetmq/whippet/internal/cli/backupcmd"
	"github.com/whippetmq/whippet/internal/cli/benchcmd"
	"github.com/whippetmq/whippet/internal/cli/clustercmd"
	"github.com/whippetmq/whippet/internal/cli/completion"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/debugcmd"
	"github.com/whippetmq/whippet/internal/cli/groupcmd"
	"github.com/whippetmq/whippet/internal/cli/help"
	"github.com/whippetmq/whippet/internal/cli/importcmd"
	"github.com/whippetmq/whippet/internal/cli/kubernetescmd"
	"github.com/whippetmq/whippet/internal/cli/logincmd"
	"github.com/whippetmq/whippet/internal/cli/messagecmd"
	"github.com/whippetmq/whippet/internal/cli/mirrorcmd"
	"github.com/whippetmq/whippet/internal/cli/partitioncmd"
	"github.com/whippetmq/whippet/internal/cli/queuecmd"
	"github.com/whippetmq/whippet/internal/cli/schemacmd"
	"github.com/whippetmq/whippet/internal/cli/servercmd"
	"github.com/whippetmq/whippet/internal/cli/streamcmd"
	"github.com/whippetmq/whippet/internal/cli/tiercmd"
	"github.com/whippetmq/whippet/internal/cli/topiccmd"
	"github.com/whippetmq/whippet/internal/cli/transactioncmd"
	"github.com/whippetmq/whippet/internal/ops/bench"
)

// grammar is the whole command line. Every flag has an explicit name, so that renaming a field changes nothing for
// users. The field of a command must not have the name of a field of Globals: newParserFor omits fields by name.
type grammar struct {
	Help        help.Flag        `name:"help" short:"h" help:"Show help."`
	HelpAll     help.Flag        `name:"help-all" help:"Show help with all commands and flags."`
	ShowVersion help.VersionFlag `name:"version" short:"V" help:"Print the version."`

	core.Globals

	Up      servercmd.UpCmd       `cmd:"" name:"up" group:"node" help:"Start a local development server or cluster."`
	Server  servercmd.Cmd         `cmd:"" name:"server" group:"node" help:"Run a node, configured by a file, environment variables and flags."`
	Bench   benchcmd.Cmd          `cmd:"" name:"bench" group:"node" help:"Measure throughput and latency."`
	Inspect debugcmd.Cmd          `cmd:"" name:"debug" group:"node" help:"Inspect a node's data files."`
	Version clustercmd.VersionCmd `cmd:"" name:"version" group:"node" help:"Print the version."`

	Stream         streamcmd.Cmd              `cmd:"" name:"stream" aliases:"s" group:"data" help:"Create, list, update and delete streams."`
	Topic          topiccmd.Cmd               `cmd:"" name:"topic" aliases:"t" group:"data" help:"Create, describe, configure and delete topics; produce and consume."`
	Partition      partitioncmd.Cmd           `cmd:"" name:"partition" aliases:"p" group:"data" help:"Manage partitions, their replicas and their leaders."`
	Segment        partitioncmd.SegmentCmd    `cmd:"" name:"segment" aliases:"seg" group:"data" help:"Delete the oldest segments of a partition."`
	Message        messagecmd.Cmd             `cmd:"" name:"message" aliases:"m" group:"data" help:"Send, poll and replay messages."`
	Consumer       groupcmd.ConsumerCmd       `cmd:"" name:"consumer" group:"data" help:"Show consumer lag and reset offsets."`
	Group          groupcmd.Cmd               `cmd:"" name:"group" group:"data" help:"List, describe, seek and delete consumer groups."`
	ConsumerOffset groupcmd.ConsumerOffsetCmd `cmd:"" name:"consumer-offset" aliases:"o,offset" group:"data" help:"Get, set and delete committed offsets."`
	ConsumerGroup  groupcmd.ConsumerGroupCmd  `cmd:"" name:"consumer-group" aliases:"g" group:"data" help:"Create, list and delete consumer groups."`
	Queue          queuecmd.Cmd               `cmd:"" name:"queue" group:"data" help:"Consume a topic as a work queue, and manage queues."`
	Transaction    transactioncmd.Cmd         `cmd:"" name:"transaction" aliases:"txn" group:"data" help:"List, inspect and abort transactions."`
	Schema         schemacmd.Cmd              `cmd:"" name:"schema" group:"data" help:"List, register, check, delete and copy the schemas of a registry."`

	Apply    applycmd.Cmd           `cmd:"" name:"apply" group:"system" help:"Make topics, queues, users, ACLs and quotas match a file."`
	Ping     clustercmd.PingCmd     `cmd:"" name:"ping" group:"system" help:"Measure the round-trip time to the server."`
	Me       clustercmd.MeCmd       `cmd:"" name:"me" group:"system" help:"Show the current connection and user."`
	Stats    clustercmd.StatsCmd    `cmd:"" name:"stats" group:"system" help:"Show server statistics."`
	Client   clustercmd.ClientCmd   `cmd:"" name:"client" aliases:"c" group:"system" help:"List client connections."`
	Top      clustercmd.TopCmd      `cmd:"" name:"top" group:"system" help:"Show a live view of nodes, topics, throughput and lag."`
	Cluster  clustercmd.Cmd         `cmd:"" name:"cluster" aliases:"cl" group:"system" help:"Show the nodes and their health; remove nodes."`
	Snapshot clustercmd.SnapshotCmd `cmd:"" name:"snapshot" group:"system" help:"Download an archive of server diagnostics."`
	Backup   backupcmd.Cmd          `cmd:"" name:"backup" group:"system" help:"Back up and restore a cluster."`
	Mirror   mirrorcmd.Cmd          `cmd:"" name:"mirror" group:"system" help:"Copy topics with equal offsets from Kafka or another Whippet cluster."`
	Import   importcmd.Cmd          `cmd:"" name:"import" group:"system" help:"Move streams, messages, offsets and users from Apache Iggy."`
	Tier     tiercmd.Cmd            `cmd:"" name:"tier" group:"system" help:"Inspect and verify tiered storage."`
	Options  clustercmd.OptionsCmd  `cmd:"" name:"options" group:"system" help:"List the available options of topics, streams and users."`

	User    accesscmd.UserCmd   `cmd:"" name:"user" aliases:"u" group:"access" help:"Create, list, update and delete users."`
	ACL     accesscmd.ACLCmd    `cmd:"" name:"acl" group:"access" help:"List, add, remove, check and import access control lists."`
	Quota   accesscmd.QuotaCmd  `cmd:"" name:"quota" group:"access" help:"List, set, remove and import client quotas."`
	Pat     accesscmd.TokenCmd  `cmd:"" name:"pat" group:"access" help:"Create, list and delete personal access tokens."`
	Login   logincmd.LoginCmd   `cmd:"" name:"login" aliases:"li" group:"access" help:"Log in and save the session for later commands."`
	Logout  logincmd.LogoutCmd  `cmd:"" name:"logout" aliases:"lo" group:"access" help:"End the login session."`
	Session logincmd.SessionCmd `cmd:"" name:"session" aliases:"sess" group:"access" help:"Show the status of the login session."`
	Context logincmd.ContextCmd `cmd:"" name:"context" aliases:"ctx" group:"access" help:"Manage named connection settings and logins."`

	Kubernetes kubernetescmd.Cmd `cmd:"" name:"kubernetes" group:"node" help:"Run a job of the Helm chart."`

	Completion completion.Cmd `cmd:"" name:"completion" group:"node" help:"Print a shell completion script."`
}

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
		kong.Resolvers(&core.BaseResolver{Getenv: p.Getenv, Stderr: p.Stderr}),
		kong.KindMapper(reflect.String, kong.MapperFunc(argv.DecodeText)),
		kong.KindMapper(reflect.Bool, argv.BoolMapper{}),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(argv.DecodeDuration)),
		kong.Bind(&p),
		kong.BindTo(context.Background(), (*context.Context)(nil)),
	}, more...)...)
}
