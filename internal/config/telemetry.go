package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/whippetmq/whippet/internal/base/telemetry"
	"github.com/whippetmq/whippet/internal/base/textfile"
)

func telemetryKeys() []key {
	headers := rule[string]{"name=value pairs, separated by commas", func(s string) bool {
		_, err := parseHeaders(s)
		return err == nil
	}}
	pairs := rule[string]{headers.takes, func(s string) bool {
		_, err := parsePairs(s)
		return err == nil
	}}
	return []key{
		flag("telemetry.enabled", func(c *Config) *bool { return &c.Telemetry.Enabled }),
		str("telemetry.service_name", "a string", func(c *Config) *string { return &c.Telemetry.ServiceName }),
		str("telemetry.resource_attributes", "", func(c *Config) *string { return &c.Telemetry.ResourceAttributes }, pairs),
		dur("telemetry.timeout", func(c *Config) *time.Duration { return &c.Telemetry.Timeout }, above()),
		str("telemetry.compression", "", func(c *Config) *string { return &c.Telemetry.Compression }, oneOf("none", "gzip")),
		str("telemetry.tls.ca_file", "a file", func(c *Config) *string { return &c.Telemetry.CAFile }),
		str("telemetry.tls.cert_file", "a file", func(c *Config) *string { return &c.Telemetry.CertFile }),
		str("telemetry.tls.key_file", "a file", func(c *Config) *string { return &c.Telemetry.KeyFile }),
		str("telemetry.logs.transport", "", func(c *Config) *string { return &c.Telemetry.LogsTransport }, oneOf("grpc", "http")),
		str("telemetry.logs.endpoint", "a URL", func(c *Config) *string { return &c.Telemetry.LogsEndpoint }),
		str("telemetry.logs.headers", "", func(c *Config) *string { return &c.Telemetry.LogsHeaders }, headers).secretly(),
		str("telemetry.metrics.endpoint", "a URL", func(c *Config) *string { return &c.Telemetry.MetricsEndpoint }),
		str("telemetry.metrics.headers", "", func(c *Config) *string { return &c.Telemetry.MetricsHeaders }, headers).secretly(),
		dur("telemetry.metrics.interval", func(c *Config) *time.Duration { return &c.Telemetry.MetricsInterval }, atLeast(time.Second)),
	}
}

// redact hides the credentials in the value of a key that takes a URL. Other values are returned as they are.
func redact(path string, v any) any {
	if strings.HasSuffix(path, "client_secret") {
		return mask
	}
	s, isText := v.(string)
	if isText && (path == registryURLKey || path == "tiered.location" && !validLocation(s)) {
		return redactURLs(s)
	}
	if isText && (strings.HasPrefix(path, "telemetry.") && strings.HasSuffix(path, ".endpoint") || strings.HasSuffix(path, ".jwks_url")) {
		return telemetry.RedactURL(s)
	}
	return v
}

// Exporter converts the settings for the exporter and loads its certificates. The error is a [Problem].
func (t Telemetry) Exporter() (cfg telemetry.Config, err error) {
	cfg = telemetry.Config{
		Service: t.ServiceName, Logs: t.LogsEndpoint, Metrics: t.MetricsEndpoint, Interval: t.MetricsInterval,
		Timeout: t.Timeout, Gzip: t.Compression == "gzip",
	}
	for _, e := range [][2]string{{"telemetry.logs.endpoint", t.LogsEndpoint}, {"telemetry.metrics.endpoint", t.MetricsEndpoint}} {
		if u, err := url.Parse(e[1]); e[1] != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
			return cfg, &Problem{
				Key: e[0], Given: show(redact(e[0], e[1])), Takes: "expected an http or https URL, with special characters percent-encoded",
			}
		}
	}
	if cfg.Attributes, err = parsePairs(t.ResourceAttributes); err != nil {
		return cfg, &Problem{Key: "telemetry.resource_attributes", Given: show(t.ResourceAttributes), Takes: err.Error()}
	}
	if cfg.LogsHeaders, err = parseHeaders(t.LogsHeaders); err != nil {
		return cfg, &Problem{Key: "telemetry.logs.headers", Given: mask, Takes: err.Error()}
	}
	if cfg.MetricsHeaders, err = parseHeaders(t.MetricsHeaders); err != nil {
		return cfg, &Problem{Key: "telemetry.metrics.headers", Given: mask, Takes: err.Error()}
	}
	cfg.TLS, err = loadClientTLS("telemetry.tls", t.CAFile, t.CertFile, t.KeyFile)
	return cfg, err
}

// loadClientTLS loads the files of a table of keys for connections to another service.
func loadClientTLS(table, caFile, certFile, keyFile string) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		var err error
		c.RootCAs, err = textfile.Authorities(caFile)
		if err != nil {
			return nil, &Problem{Key: table + ".ca_file", Given: show(caFile), Takes: "expected a PEM file: " + err.Error()}
		}
	}
	if certFile != "" || keyFile != "" {
		if _, err := textfile.KeyPair(certFile, keyFile); err != nil {
			return nil, &Problem{
				Key: table + ".cert_file", Given: show(certFile), Takes: "expected a certificate for " + table + ".key_file: " + err.Error(),
			}
		}
		// Loaded for each connection, so that a renewed certificate needs no restart.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return textfile.KeyPair(certFile, keyFile)
		}
	}
	return c, nil
}

// errNotPairs does not quote the text, which may be a secret.
var errNotPairs = errors.New("expected name=value pairs, separated by commas")

// parsePairs reads OpenTelemetry's list format: "a=1,b=2", with percent-encoded values.
func parsePairs(text string) (map[string]string, error) {
	pairs := map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if name = strings.TrimSpace(name); !ok || name == "" || err != nil {
			return nil, errNotPairs
		}
		pairs[name] = value
	}
	return pairs, nil
}

func parseHeaders(text string) (map[string]string, error) {
	headers, err := parsePairs(text)
	for name, value := range headers {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, errNotPairs
		}
	}
	return headers, err
}

const (
	otelPrefix = "OTEL_"
	otlpPrefix = "OTEL_EXPORTER_OTLP_"
)

// otelVariable maps one of OpenTelemetry's standard variables to a key.
type otelVariable struct {
	name, key string
	// convert gives the key's value; nil = the variable's own. ok = false leaves the key alone.
	convert func(string) (value string, ok bool)
}

// otelVariables lists them by precedence: of several for one key the first wins.
func otelVariables() []otelVariable {
	none := func(v string) (string, bool) { return "", strings.EqualFold(v, "none") }
	milliseconds := func(v string) (string, bool) { return v + " ms", true }
	transport := func(v string) (string, bool) { return strings.Split(v, "/")[0], true } // http/protobuf receivers also take JSON
	below := func(path string) func(string) (string, bool) {
		return func(base string) (string, bool) {
			base, query, hasQuery := strings.Cut(base, "?")
			if hasQuery {
				query = "?" + query
			}
			return strings.TrimSuffix(base, "/") + path + query, true
		}
	}
	return []otelVariable{
		{"OTEL_SERVICE_NAME", "telemetry.service_name", nil},
		{"OTEL_RESOURCE_ATTRIBUTES", "telemetry.service_name", func(v string) (string, bool) {
			attributes, _ := parsePairs(v) // reported for the next row
			return attributes["service.name"], attributes["service.name"] != ""
		}},
		{"OTEL_RESOURCE_ATTRIBUTES", "telemetry.resource_attributes", nil},
		{otlpPrefix + "TIMEOUT", "telemetry.timeout", milliseconds},
		{otlpPrefix + "COMPRESSION", "telemetry.compression", nil},
		{otlpPrefix + "CERTIFICATE", "telemetry.tls.ca_file", nil},
		{otlpPrefix + "CLIENT_CERTIFICATE", "telemetry.tls.cert_file", nil},
		{otlpPrefix + "CLIENT_KEY", "telemetry.tls.key_file", nil},
		{otlpPrefix + "LOGS_PROTOCOL", "telemetry.logs.transport", transport},
		{otlpPrefix + "PROTOCOL", "telemetry.logs.transport", transport},
		{"OTEL_LOGS_EXPORTER", "telemetry.logs.endpoint", none},
		{otlpPrefix + "LOGS_ENDPOINT", "telemetry.logs.endpoint", nil},
		{otlpPrefix + "ENDPOINT", "telemetry.logs.endpoint", below("/v1/logs")},
		{otlpPrefix + "LOGS_HEADERS", "telemetry.logs.headers", nil},
		{otlpPrefix + "HEADERS", "telemetry.logs.headers", nil},
		{"OTEL_METRICS_EXPORTER", "telemetry.metrics.endpoint", none},
		{otlpPrefix + "METRICS_ENDPOINT", "telemetry.metrics.endpoint", nil},
		{otlpPrefix + "ENDPOINT", "telemetry.metrics.endpoint", below("/v1/metrics")},
		{otlpPrefix + "METRICS_HEADERS", "telemetry.metrics.headers", nil},
		{otlpPrefix + "HEADERS", "telemetry.metrics.headers", nil},
		{"OTEL_METRIC_EXPORT_INTERVAL", "telemetry.metrics.interval", milliseconds},
	}
}

// applyOTel fills the telemetry keys that still have their default from OpenTelemetry's standard variables. These are often set for all
// processes of a host, so they never enable telemetry, and a value that cannot be used gives a warning, as their specification asks.
func (l *loader) applyOTel(c *Config) {
	const disabled = "OTEL_SDK_DISABLED"
	if !c.Telemetry.Enabled {
		return
	}
	off, err := toBool(cmp.Or(l.otel[disabled], "false"))
	if err != nil {
		off, err = strconv.ParseBool(l.otel[disabled]) // also takes t and f
	}
	if err != nil {
		l.rep.note(slog.LevelWarn, "invalid OpenTelemetry variable ignored", "variable", disabled, "takes", "true or false")
	}
	if off {
		c.Telemetry.Enabled, l.origins["telemetry.enabled"] = false, Origin{Source: "variable", Where: disabled}
		l.rep.note(slog.LevelInfo, "telemetry is disabled by "+disabled)
		return
	}
	unknown := maps.Clone(l.otel)
	delete(unknown, disabled)
	for _, v := range otelVariables() {
		delete(unknown, v.name)
		value, ok := l.otel[v.name]
		if ok && v.convert != nil {
			value, ok = v.convert(value)
		}
		if !ok || c.Origin(v.key).Source != "default" {
			continue
		}
		if v.key == "telemetry.metrics.endpoint" && value != "" && !c.HTTP.Enabled {
			l.rep.note(slog.LevelWarn, "metrics are not exported, because http.enabled is false", "variable", v.name)
		} else if k := l.keys[v.key]; k.set(c, value) != nil {
			l.rep.note(slog.LevelWarn, "invalid OpenTelemetry variable ignored", "variable", v.name, "key", v.key, "takes", k.takes)
		} else {
			l.origins[v.key] = Origin{Source: "variable", Where: v.name}
		}
	}
	if len(unknown) > 0 {
		names := strings.Join(slices.Sorted(maps.Keys(unknown)), ", ")
		l.rep.note(slog.LevelWarn, "unsupported OpenTelemetry variables ignored", "variables", names)
	}
}
