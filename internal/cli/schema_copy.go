package cli

import (
	"context"
	"net"
	"strings"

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
func (c *schemaCopyCmd) Run(inv *invocation) error {
	if err := inv.checkRegistryFlags(); err != nil {
		return err
	}
	switch configured := inv.registryConfig().URL; {
	case sameRegistry(c.From, c.To):
		return badUsage("the source and the target are the same")
	case inv.given[registryPrefix+"url"] && !sameRegistry(configured, c.From) && !sameRegistry(configured, c.To):
		return badUsage("--schema-registry-url is neither the source nor the target")
	}
	from, err := inv.namedRegistry("source", c.From)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := inv.namedRegistry("target", c.To)
	if err != nil {
		return err
	}
	defer to.Close()
	result, err := schemacopy.Run(inv.ctx, from, to)
	if err != nil {
		return schemaFailed(err, "copy the schemas")
	}
	for _, warning := range result.Warnings {
		inv.warnAlways("%s", warning)
	}
	inv.out.Done(result, "Made %s, and verified %s of %s in the target",
		plural(result.Changes, "change"), plural(result.Versions, "version"), plural(result.Subjects, "subject"))
	return nil
}

func sameRegistry(a, b string) bool { return strings.TrimRight(a, "/") == strings.TrimRight(b, "/") }

// namedRegistry opens the registry of an argument. The configured credentials go only to the configured URL.
func (inv *invocation) namedRegistry(role, name string) (*registryclient.Client, error) {
	switch {
	case sameKeyword(name, "builtin"), sameKeyword(name, "built-in"):
		return inv.builtInRegistry(schemaTimeout)
	case name != "" && sameRegistry(name, inv.registryConfig().URL):
		return inv.configuredRegistry(schemaTimeout)
	}
	registry, err := inv.newRegistry(config.SchemaRegistry{URL: name, Timeout: inv.registryWait(schemaTimeout)})
	if err != nil {
		return nil, badUsage("the %s must be builtin or a URL such as http://localhost:8081; percent-encode a password in it", role)
	}
	return registry, nil
}

func (inv *invocation) newRegistry(cfg config.SchemaRegistry) (*registryclient.Client, error) {
	if inv.dialer == nil {
		return registryclient.New(cfg)
	}
	return registryclient.NewWithDialer(cfg, func(ctx context.Context, _, address string) (net.Conn, error) {
		return inv.dialer.Dial(ctx, address)
	})
}
