package serde

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
	"github.com/whippetmq/whippet/wire"
)

const (
	registryTimeout = 10 * time.Second // unless --timeout is given; a silent name server takes half of it
	// SchemaTimeout replaces it where a command depends on the registry. It outlasts the registry's own attempts to write.
	SchemaTimeout       = 30 * time.Second
	registrySearchPause = 30 * time.Second
	// PageWait is how long the records of one table may wait for the registry.
	PageWait = 5 * time.Second
)

const RegistryPrefix = "schema-registry-"

func registryVariable(inv *core.Invocation, name string) string {
	return inv.Getenv("IGGY_" + strings.ToUpper(strings.ReplaceAll(RegistryPrefix+name, "-", "_")))
}

// fileRegistryWins reports whether the registry is that of --command-config: no other option on its level or above has a URL.
func fileRegistryWins(inv *core.Invocation) bool {
	if inv.Input.File.Registry.URL == "" || inv.Given[RegistryPrefix+"url"] {
		return false
	}
	return inv.Given["command-config"] || registryVariable(inv, "url") == "" && inv.Globals.Registry.URL == ""
}

// RegistryConfig takes each setting from the command line, the file of --command-config, the environment or the active context. The
// settings of the file and of the context apply only to their own URL, so that their credentials never go to another registry.
func RegistryConfig(inv *core.Invocation) config.SchemaRegistry {
	fromFile, urlInVariable := fileRegistryWins(inv), registryVariable(inv, "url") != ""
	setting := func(name, flag, inFile string) string {
		variable := registryVariable(inv, name)
		switch {
		case inv.Given[RegistryPrefix+name]:
			return flag
		case fromFile && urlInVariable:
			return inFile
		case fromFile:
			return cmp.Or(inFile, variable)
		case urlInVariable || inv.Given[RegistryPrefix+"url"]:
			return variable
		}
		return cmp.Or(variable, flag)
	}
	f, file := inv.Globals.Registry, inv.Input.File.Registry
	return config.SchemaRegistry{
		URL: setting("url", f.URL, file.URL), Token: setting("token", f.Token, file.Token), Timeout: registryTimeout,
		Username: setting("username", f.Username, file.Username), Password: setting("password", f.Password, file.Password),
		CAFile:   setting("tls-ca-file", f.CAFile, file.CAFile),
		CertFile: setting("tls-cert-file", f.CertFile, file.CertFile), KeyFile: setting("tls-key-file", f.KeyFile, file.KeyFile),
	}
}

// RegistryWait returns the value of --timeout if it is given, and otherwise usual.
func RegistryWait(inv *core.Invocation, usual time.Duration) time.Duration {
	if timeout, err := units.ParseInterval(inv.Globals.Timeout); err == nil && timeout > 0 && inv.Given["timeout"] {
		return timeout
	}
	return usual
}

// ConfiguredRegistry returns a client of the registry of RegistryConfig, which must have a URL.
func ConfiguredRegistry(inv *core.Invocation, timeout time.Duration) (*registryclient.Client, error) {
	cfg := RegistryConfig(inv)
	cfg.Timeout = RegistryWait(inv, timeout)
	registry, err := registryclient.New(cfg)
	if problem := cmp.Or(inv.Input.File.RegistryErr, err); problem != nil && fileRegistryWins(inv) {
		return nil, fmt.Errorf("the schema registry of --command-config %s: %w", inv.Globals.CommandConfig, problem)
	}
	if p, ok := errors.AsType[*config.Problem](err); ok {
		return nil, core.BadUsage("--%s is %s: %s", strings.NewReplacer("_", "-", ".", "-").Replace(p.Key), p.Given, p.Takes)
	}
	return registry, err
}

// BuiltInRegistry returns a client of the cluster's own registry.
func BuiltInRegistry(inv *core.Invocation, timeout time.Duration) (*registryclient.Client, error) {
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	info, err := conn.ClusterInfo(inv.Ctx, wire.GetClusterInfo{})
	switch {
	case core.NoExtension(err):
		return nil, errors.New("this server or transport cannot locate a schema registry: pass --schema-registry-url")
	case err != nil:
		return nil, core.Failed(err, "find the schema registry")
	}
	return inv.Plan.DialRegistry(inv.Ctx, info, RegistryWait(inv, timeout))
}

// CheckRegistryFlags refuses the flags that have no effect without a URL.
func CheckRegistryFlags(inv *core.Invocation) error {
	for _, name := range []string{"url", "username", "password", "token", "tls-ca-file", "tls-cert-file", "tls-key-file"} {
		if inv.Given[RegistryPrefix+name] && RegistryConfig(inv).URL == "" {
			return core.BadUsage("--%s%s needs a URL in --%[1]surl; omit it to use the built-in registry with the cluster's login", RegistryPrefix,
				name)
		}
	}
	return nil
}

// OpenRegistry returns a client of the configured registry, or else of the built-in one. The caller closes it.
func OpenRegistry(inv *core.Invocation) (*registryclient.Client, error) {
	if RegistryConfig(inv).URL != "" {
		return ConfiguredRegistry(inv, SchemaTimeout)
	}
	if err := CheckRegistryFlags(inv); err != nil {
		return nil, err
	}
	return BuiltInRegistry(inv, SchemaTimeout)
}

// RecordDecoder decodes the records of one command. It must be closed.
type RecordDecoder struct {
	recordview.Decoder
	inv      *core.Invocation
	registry *registryclient.Client // nil if none is configured, and the built-in one has not been found

	searchErr  error // of the last search for the built-in registry
	nextSearch time.Time
}

func NewRecordDecoder(inv *core.Invocation) (d *RecordDecoder, err error) {
	d = &RecordDecoder{inv: inv}
	d.Schemas = d
	if RegistryConfig(inv).URL != "" {
		d.registry, err = ConfiguredRegistry(inv, registryTimeout)
		d.Schemas = d.registry
	}
	return d, err
}

var errPipeNeedsRegistry = errors.New("piped output is decoded only with --schema-registry-url")

// Schema implements [recordview.Schemas] with the built-in registry, which it looks for when a record first needs it.
func (d *RecordDecoder) Schema(ctx context.Context, id kafkarecord.SchemaID) (recordview.Schema, error) {
	if !d.inv.Out.Terse { // what a script reads must not change when an operator enables the registry
		return nil, errPipeNeedsRegistry
	}
	if d.registry == nil && time.Now().After(d.nextSearch) {
		d.registry, d.searchErr = BuiltInRegistry(d.inv, registryTimeout)
		d.nextSearch = time.Now().Add(registrySearchPause)
	}
	if d.registry == nil {
		return nil, d.searchErr
	}
	return d.registry.Schema(ctx, id)
}

func (d *RecordDecoder) DecodeMessage(m *wire.MessageView) recordview.Record {
	return d.Decode(d.inv.Ctx, kafkarecord.Decode(m))
}

func (d *RecordDecoder) Close() {
	if d.registry != nil {
		d.registry.Close()
	}
}
