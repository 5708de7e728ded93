package config

import (
	"cmp"
	"crypto/tls"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/telemetry"
	"github.com/whippetmq/whippet/internal/base/units"
)

// SchemaRegistry has the address of the built-in registry, and the external one with which keys and values are decoded for display.
type SchemaRegistry struct {
	// URL is empty if there is no external registry. It may list alternatives, separated by commas.
	URL                       string
	Username, Password, Token string
	CAFile, CertFile, KeyFile string
	Timeout                   time.Duration
	// Address is where the built-in registry listens; empty = it is off.
	Address string
	// AnonymousAccess is "auto" (or empty), "allow" or "deny". See [RegistryAnonymousUser].
	AnonymousAccess string
}

const registryURLKey = "schema_registry.url"

func schemaRegistryKeys() []key {
	return []key{
		str("schema_registry.address", "", func(c *Config) *string { return &c.SchemaRegistry.Address }, optionalAddress()),
		str("schema_registry.anonymous_access", "", func(c *Config) *string { return &c.SchemaRegistry.AnonymousAccess },
			oneOf("auto", "allow", "deny")),
		str(registryURLKey, "http or https URLs, separated by commas", func(c *Config) *string { return &c.SchemaRegistry.URL }),
		str("schema_registry.username", "a string", func(c *Config) *string { return &c.SchemaRegistry.Username }),
		str("schema_registry.password", "a string", func(c *Config) *string { return &c.SchemaRegistry.Password }).secretly(),
		row("schema_registry.token", "a string", toToken, same, func(c *Config) *string { return &c.SchemaRegistry.Token }).secretly(),
		dur("schema_registry.timeout", func(c *Config) *time.Duration { return &c.SchemaRegistry.Timeout }, above()),
		str("schema_registry.tls.ca_file", "a file", func(c *Config) *string { return &c.SchemaRegistry.CAFile }),
		str("schema_registry.tls.cert_file", "a file", func(c *Config) *string { return &c.SchemaRegistry.CertFile }),
		str("schema_registry.tls.key_file", "a file", func(c *Config) *string { return &c.SchemaRegistry.KeyFile }),
	}
}

// RegistryAnonymousUser returns the user of the registry's requests without credentials, or "" if they are refused. The registry has
// one port for the clients of all Kafka listeners, so by default it is as strict as the strictest of them.
func RegistryAnonymousUser(c *Config) string {
	listeners := c.Kafka.Listeners
	if main := c.MainKafkaListener(); main.Address != "" || len(listeners) == 0 {
		listeners = append(slices.Clip(listeners), main)
	}
	restricted := slices.ContainsFunc(listeners, func(l KafkaListener) bool {
		s := c.KafkaSecurityOf(l)
		return s.AnonymousUser != c.Kafka.AnonymousUser || s.ClientAuth == ClientAuthRequired
	})
	if access := cmp.Or(c.SchemaRegistry.AnonymousAccess, "auto"); access == "allow" || access == "auto" && !restricted {
		return c.Kafka.AnonymousUser
	}
	return ""
}

// unusableRegistry applies the rule of Kafka's listeners on anonymous clients.
func (c *Config) unusableRegistry() []*Problem {
	address, k := c.SchemaRegistry.Address, &c.Kafka
	if address == "" || RegistryAnonymousUser(c) == "" || k.AnonymousRemote || (Node{Host: hostOf(address)}).Loopback() {
		return nil
	}
	return []*Problem{{
		Key: "schema_registry.address", Given: show(address), from: []string{"kafka.anonymous_user"},
		Takes: `requires kafka.anonymous_remote = true or schema_registry.anonymous_access = "deny", ` +
			"because other hosts could use the registry as kafka.anonymous_user",
	}}
}

// Load parses the URLs, of which there must be at least one, and loads the certificates. The error is a [Problem].
func (r SchemaRegistry) Load() (urls []*url.URL, _ *tls.Config, err error) {
	for _, text := range units.SplitList(r.URL) {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(text, "?#") {
			urls = nil
			break
		}
		urls = append(urls, u)
	}
	switch {
	case len(urls) == 0:
		return nil, nil, &Problem{
			Key: registryURLKey, Given: show(redactURLs(r.URL)), Takes: "expected a URL such as http://localhost:8081, without a query",
		}
	case r.Password != "" && r.Username == "":
		return nil, nil, &Problem{Key: "schema_registry.username", Given: "nothing", Takes: "expected the user of the password"}
	case r.Token != "" && r.Username != "":
		return nil, nil, &Problem{Key: "schema_registry.token", Given: mask, Takes: "expected either a token or a user name"}
	}
	secure, err := loadClientTLS("schema_registry.tls", r.CAFile, r.CertFile, r.KeyFile)
	return urls, secure, err
}

// redactURLs hides the credentials in a list of URLs. A password may contain a comma, so all up to the last @ is one URL.
func redactURLs(list string) string {
	if at := strings.LastIndexByte(list, '@'); at >= 0 {
		return mask + list[at:]
	}
	if strings.Contains(list, "?") {
		return telemetry.RedactURL(list)
	}
	return list
}
