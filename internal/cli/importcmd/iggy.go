package importcmd

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/textfile"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/ops/iggyimport"
	iggy "github.com/whippetmq/whippet/internal/ops/iggyimport/source"
)

// Cmd groups the commands that copy another system into a cluster.
type Cmd struct {
	Iggy importIggyCmd `cmd:"" name:"iggy" help:"Copy a running Apache Iggy 0.9 or 0.10 into an empty cluster. Repeat it to copy new messages."`
}

type importIggyCmd struct {
	Source           string   `arg:"" name:"source" help:"Iggy's connection string, iggy://USER:PASSWORD@HOST:PORT, or - to read it from standard input. The connection flags apply only to the target."`
	Final            bool     `name:"final" help:"Also copy committed offsets and users, and enable retention. Fails if the source still changes, or its groups have members."`
	DryRun           bool     `name:"dry-run" help:"Check both sides and show the inventory, without changing anything."`
	Supplement       string   `name:"supplement" placeholder:"FILE" help:"TOML file with what Iggy does not export: the list consumers, and tables [users.NAME] with password and tokens.NAME."`
	ExcludeStreams   []string `name:"exclude-stream" sep:"none" placeholder:"NAME" help:"Leave out a stream. Repeatable."`
	ExcludeTopics    []string `name:"exclude-topic" sep:"none" placeholder:"STREAM/TOPIC" help:"Leave out a topic. Repeatable."`
	ExcludeUsers     []string `name:"exclude-user" sep:"none" placeholder:"NAME" help:"Leave out a user. Repeatable."`
	AllowUnencrypted bool     `name:"allow-unencrypted" help:"Import even if only the source encrypts messages at rest."`
	AllowDeletion    bool     `name:"allow-deletion" help:"Finish even if retention deletes copied messages. Under the same limits, Whippet keeps less than Iggy."`
	IgnoreMembers    bool     `name:"ignore-members" help:"Finish even if the source's groups have members. After a restart, Iggy can list members that have ended."`
	SkipUnreadable   bool     `name:"skip-unreadable" help:"Leave out messages that the source does not return, such as corrupt ones."`
}

// Run makes one pass.
func (c *importIggyCmd) Run(inv *core.Invocation) (err error) {
	if (c.AllowDeletion || c.IgnoreMembers) && !c.Final {
		return core.BadUsage("--allow-deletion and --ignore-members apply only with --final")
	}
	o := iggyimport.Options{
		Exclude: iggyimport.Exclusions{Streams: c.ExcludeStreams, Topics: c.ExcludeTopics, Users: c.ExcludeUsers},
		Final:   c.Final, DryRun: c.DryRun, AllowUnencrypted: c.AllowUnencrypted, SkipUnreadable: c.SkipUnreadable,
		AllowDeletion: c.AllowDeletion, IgnoreMembers: c.IgnoreMembers, OnProgress: importProgress(inv),
	}
	if o.Source, err = c.source(inv); err != nil {
		return err
	}
	if c.Supplement != "" {
		document, err := textfile.Read(c.Supplement)
		if err != nil {
			return err
		}
		if o.Supplement, err = iggyimport.ParseSupplement(document); err != nil {
			return fmt.Errorf("%s: %w", c.Supplement, err)
		}
	}
	inv.Globals.EncryptionKey = "" // messages that clients have encrypted are copied as they are
	conn, err := inv.Connect()
	if err != nil {
		return fmt.Errorf("target: %w", err)
	}
	report, err := iggyimport.Run(inv.Ctx, conn, o)
	if err != nil && inv.Ctx.Err() != nil {
		return errors.New("interrupted; repeat the command to continue")
	} else if err != nil {
		return errors.New(err.Error()) // the usual advice for its code would be about the wrong server
	}
	printImport(inv, report)
	return nil
}

// source takes nothing from the flags, the environment or the context, which describe the target.
func (c *importIggyCmd) source(inv *core.Invocation) (cfg iggy.Config, err error) {
	if c.Source == "-" {
		if c.Source, err = inv.Secret("Iggy's connection string: "); err != nil {
			return cfg, core.Failed(err, "read the source's connection string")
		}
	}
	o, err := client.ParseConnectionString(c.Source)
	if err != nil {
		return cfg, core.BadUsage("source: %v; expected iggy://USER:PASSWORD@HOST:PORT", err)
	} else if o.Transport != client.TCP {
		return cfg, core.BadUsage("source: use Iggy's TCP listener, with or without TLS")
	}
	in, err := inv.Input.OrLocalServer()
	if err != nil {
		return cfg, err
	}
	target, err := in.Server()
	if err != nil {
		return cfg, err
	}
	for _, address := range target.Addresses { // both servers have the same default address
		if slices.ContainsFunc(o.Addresses, func(a string) bool { return canonicalAddress(a) == canonicalAddress(address) }) {
			return cfg, core.BadUsage("%s is both the source and the target: name the Whippet cluster with --connect", address)
		}
	}
	return iggy.Config{
		Addresses: o.Addresses, Dialer: &client.TCPDialer{TLS: o.TLS},
		Login: client.Credentials{Username: o.Username, Password: o.Password, Token: o.Token},
	}, nil
}

func canonicalAddress(address string) string {
	host, port, _ := net.SplitHostPort(strings.ToLower(address))
	if host == "localhost" || host == "::1" || host == "0.0.0.0" {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

func importProgress(inv *core.Invocation) func(iggyimport.Progress) {
	report := inv.NewProgressLine()
	return func(p iggyimport.Progress) {
		report("Copied %s (%s), up to %d remaining", render.Plural(p.Messages, "message"), units.Size(p.Bytes), p.Remaining)
	}
}

func printImport(inv *core.Invocation, r *iggyimport.Report) {
	count := func(n int, thing string) string { return render.Plural(uint64(n), thing) }
	inv.Out.Line("Source (version %s): %s, %s, %s, %s, %s, %s", r.SourceVersion, count(r.Streams, "stream"), count(r.Topics, "topic"),
		count(r.Partitions, "partition"), count(r.Groups, "group"), count(r.Offsets, "committed offset"), count(r.Users, "user"))
	for _, n := range r.Notes {
		inv.Out.Line("  %-14s  %s", n.Outcome, strings.TrimSuffix(n.Item+": "+n.Detail, ": "))
	}
	copied := fmt.Sprintf("Copied %s (%s)", render.Plural(r.Messages, "message"), units.Size(r.Bytes))
	switch {
	case r.DryRun:
		inv.Out.Done(r, "Dry run: up to %s to copy. Nothing was changed.", render.Plural(r.Remaining, "message"))
	case r.Final:
		inv.Out.Done(r, "%s. The import is finished: stop Iggy, and start the applications on Whippet.", copied)
	default:
		inv.Out.Done(r, "%s. To copy offsets and users too, stop the applications and repeat with --final.", copied)
	}
}
