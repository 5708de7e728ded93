package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
	"github.com/whippetmq/whippet/wire"
)

// registryFlags are the connection options of a schema registry.
type registryFlags struct {
	URL      string `name:"schema-registry-url" group:"connection" placeholder:"URL" help:"Schema registry for decoding, encoding and \"whippet schema\", in place of the built-in one. Default: $$WHIPPET_SCHEMA_REGISTRY_URL, then the active context."`
	Username string `name:"schema-registry-username" group:"connection" placeholder:"NAME" help:"User or API key for the schema registry."`
	Password string `name:"schema-registry-password" group:"connection" placeholder:"TEXT" help:"Its password."`
	Token    string `name:"schema-registry-token" group:"connection" placeholder:"TOKEN" help:"Bearer token for the schema registry."`
	CAFile   string `name:"schema-registry-tls-ca-file" group:"connection" type:"path" placeholder:"FILE" help:"CA certificates of the schema registry."`
	CertFile string `name:"schema-registry-tls-cert-file" group:"connection" type:"path" placeholder:"FILE" help:"Client certificate for the schema registry."`
	KeyFile  string `name:"schema-registry-tls-key-file" group:"connection" type:"path" placeholder:"FILE" help:"Its private key."`
}

const (
	registryTimeout = 10 * time.Second // unless --timeout is given; a silent name server takes half of it
	// schemaTimeout replaces it where a command depends on the registry. It outlasts the registry's own attempts to write.
	schemaTimeout       = 30 * time.Second
	registrySearchPause = 30 * time.Second
	// pageWait is how long the records of one table may wait for the registry.
	pageWait = 5 * time.Second
)

const registryPrefix = "schema-registry-"

func (inv *invocation) registryVariable(name string) string {
	return inv.Getenv("IGGY_" + strings.ToUpper(strings.ReplaceAll(registryPrefix+name, "-", "_")))
}

// fileRegistryWins reports whether the registry is that of --command-config: no other option on its level or above has a URL.
func (inv *invocation) fileRegistryWins() bool {
	if inv.input.File.Registry.URL == "" || inv.given[registryPrefix+"url"] {
		return false
	}
	return inv.given["command-config"] || inv.registryVariable("url") == "" && inv.globals.Registry.URL == ""
}

// registryConfig takes each setting from the command line, the file of --command-config, the environment or the active context. The
// settings of the file and of the context apply only to their own URL, so that their credentials never go to another registry.
func (inv *invocation) registryConfig() config.SchemaRegistry {
	fromFile, urlInVariable := inv.fileRegistryWins(), inv.registryVariable("url") != ""
	setting := func(name, flag, inFile string) string {
		variable := inv.registryVariable(name)
		switch {
		case inv.given[registryPrefix+name]:
			return flag
		case fromFile && urlInVariable:
			return inFile
		case fromFile:
			return cmp.Or(inFile, variable)
		case urlInVariable || inv.given[registryPrefix+"url"]:
			return variable
		}
		return cmp.Or(variable, flag)
	}
	f, file := inv.globals.Registry, inv.input.File.Registry
	return config.SchemaRegistry{
		URL: setting("url", f.URL, file.URL), Token: setting("token", f.Token, file.Token), Timeout: registryTimeout,
		Username: setting("username", f.Username, file.Username), Password: setting("password", f.Password, file.Password),
		CAFile:   setting("tls-ca-file", f.CAFile, file.CAFile),
		CertFile: setting("tls-cert-file", f.CertFile, file.CertFile), KeyFile: setting("tls-key-file", f.KeyFile, file.KeyFile),
	}
}

// registryWait returns the value of --timeout if it is given, and otherwise usual.
func (inv *invocation) registryWait(usual time.Duration) time.Duration {
	if timeout, err := units.ParseInterval(inv.globals.Timeout); err == nil && timeout > 0 && inv.given["timeout"] {
		return timeout
	}
	return usual
}

// configuredRegistry returns a client of the registry of registryConfig, which must have a URL.
func (inv *invocation) configuredRegistry(timeout time.Duration) (*registryclient.Client, error) {
	cfg := inv.registryConfig()
	cfg.Timeout = inv.registryWait(timeout)
	registry, err := registryclient.New(cfg)
	if problem := cmp.Or(inv.input.File.RegistryErr, err); problem != nil && inv.fileRegistryWins() {
		return nil, fmt.Errorf("the schema registry of --command-config %s: %w", inv.globals.CommandConfig, problem)
	}
	if p, ok := errors.AsType[*config.Problem](err); ok {
		return nil, badUsage("--%s is %s: %s", strings.NewReplacer("_", "-", ".", "-").Replace(p.Key), p.Given, p.Takes)
	}
	return registry, err
}

// builtInRegistry returns a client of the cluster's own registry.
func (inv *invocation) builtInRegistry(timeout time.Duration) (*registryclient.Client, error) {
	conn, err := inv.connect()
	if err != nil {
		return nil, err
	}
	info, err := conn.ClusterInfo(inv.ctx, wire.GetClusterInfo{})
	switch {
	case noExtension(err):
		return nil, errors.New("this server or transport cannot locate a schema registry: pass --schema-registry-url")
	case err != nil:
		return nil, failed(err, "find the schema registry")
	}
	return inv.plan.DialRegistry(inv.ctx, info, inv.registryWait(timeout))
}

// checkRegistryFlags refuses the flags that have no effect without a URL.
func (inv *invocation) checkRegistryFlags() error {
	for _, name := range []string{"url", "username", "password", "token", "tls-ca-file", "tls-cert-file", "tls-key-file"} {
		if inv.given[registryPrefix+name] && inv.registryConfig().URL == "" {
			return badUsage("--%s%s needs a URL in --%[1]surl; omit it to use the built-in registry with the cluster's login", registryPrefix, name)
		}
	}
	return nil
}

// openRegistry returns a client of the configured registry, or else of the built-in one. The caller closes it.
func (inv *invocation) openRegistry() (*registryclient.Client, error) {
	if inv.registryConfig().URL != "" {
		return inv.configuredRegistry(schemaTimeout)
	}
	if err := inv.checkRegistryFlags(); err != nil {
		return nil, err
	}
	return inv.builtInRegistry(schemaTimeout)
}

// recordDecoder decodes the records of one command. It must be closed.
type recordDecoder struct {
	recordview.Decoder
	inv      *invocation
	registry *registryclient.Client // nil if none is configured, and the built-in one has not been found

	searchErr  error // of the last search for the built-in registry
	nextSearch time.Time
}

func (inv *invocation) newRecordDecoder() (d *recordDecoder, err error) {
	d = &recordDecoder{inv: inv}
	d.Schemas = d
	if inv.registryConfig().URL != "" {
		d.registry, err = inv.configuredRegistry(registryTimeout)
		d.Schemas = d.registry
	}
	return d, err
}

var errPipeNeedsRegistry = errors.New("piped output is decoded only with --schema-registry-url")

// Schema implements [recordview.Schemas] with the built-in registry, which it looks for when a record first needs it.
func (d *recordDecoder) Schema(ctx context.Context, id kafkarecord.SchemaID) (recordview.Schema, error) {
	if !d.inv.out.Terse { // what a script reads must not change when an operator enables the registry
		return nil, errPipeNeedsRegistry
	}
	if d.registry == nil && time.Now().After(d.nextSearch) {
		d.registry, d.searchErr = d.inv.builtInRegistry(registryTimeout)
		d.nextSearch = time.Now().Add(registrySearchPause)
	}
	if d.registry == nil {
		return nil, d.searchErr
	}
	return d.registry.Schema(ctx, id)
}

func (d *recordDecoder) decode(m *wire.MessageView) recordview.Record {
	return d.Decode(d.inv.ctx, kafkarecord.Decode(m))
}

func (d *recordDecoder) close() {
	if d.registry != nil {
		d.registry.Close()
	}
}
