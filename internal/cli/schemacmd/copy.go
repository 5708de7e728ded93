package schemacmd

import (
	"context"
	"net"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/serde"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/ops/schemacopy"
)

type schemaCopyCmd struct {
	From string `arg:"" name:"from" help:"URL of the source, or builtin for the cluster's registry."`
	To   string `arg:"" name:"to" help:"URL of the target, or builtin."`
}

// Help describes what is copied, and the logins.
func (c *schemaCopyCmd) Help() string {
	return `Copies all versions, including soft-deleted ones, their subjects' configs and the global config, and reads them back.
Run it again to copy what is new. It changes nothing if an id or a version has another schema in the target.

The target is in the mode IMPORT meanwhile, and then gets its own modes back. The source's modes are not copied.

A URL may contain a login, as in https://user:password@host. One that equals --schema-registry-url uses that registry's settings.`
}

// Run copies and verifies.
func (c *schemaCopyCmd) Run(inv *core.Invocation) error {
	if err := serde.CheckRegistryFlags(inv); err != nil {
		return err
	}
	switch configured := serde.RegistryConfig(inv).URL; {
	case sameRegistry(c.From, c.To):
		return core.BadUsage("the source and the target are the same")
	case inv.Given[serde.RegistryPrefix+"url"] && !sameRegistry(configured, c.From) && !sameRegistry(configured, c.To):
		return core.BadUsage("--schema-registry-url is neither the source nor the target")
	}
	from, err := namedRegistry(inv, "source", c.From)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := namedRegistry(inv, "target", c.To)
	if err != nil {
		return err
	}
	defer to.Close()
	result, err := schemacopy.Run(inv.Ctx, from, to)
	if err != nil {
		return serde.SchemaFailed(err, "copy the schemas")
	}
	for _, warning := range result.Warnings {
		inv.WarnAlways("%s", warning)
	}
	inv.Out.Done(result, "Made %s, and verified %s of %s in the target",
		render.Plural(result.Changes, "change"), render.Plural(result.Versions, "version"), render.Plural(result.Subjects, "subject"))
	return nil
}

func sameRegistry(a, b string) bool { return strings.TrimRight(a, "/") == strings.TrimRight(b, "/") }

// namedRegistry opens the registry of an argument. The configured credentials go only to the configured URL.
func namedRegistry(inv *core.Invocation, role, name string) (*registryclient.Client, error) {
	switch {
	case core.SameKeyword(name, "builtin"), core.SameKeyword(name, "built-in"):
		return serde.BuiltInRegistry(inv, serde.SchemaTimeout)
	case name != "" && sameRegistry(name, serde.RegistryConfig(inv).URL):
		return serde.ConfiguredRegistry(inv, serde.SchemaTimeout)
	}
	registry, err := newRegistry(inv, config.SchemaRegistry{URL: name, Timeout: serde.RegistryWait(inv, serde.SchemaTimeout)})
	if err != nil {
		return nil, core.BadUsage("the %s must be builtin or a URL such as http://localhost:8081; percent-encode a password in it", role)
	}
	return registry, nil
}

func newRegistry(inv *core.Invocation, cfg config.SchemaRegistry) (*registryclient.Client, error) {
	if inv.Dialer == nil {
		return registryclient.New(cfg)
	}
	return registryclient.NewWithDialer(cfg, func(ctx context.Context, _, address string) (net.Conn, error) {
		return inv.Dialer.Dial(ctx, address)
	})
}
