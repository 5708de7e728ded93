package config

import (
	"crypto/tls"
	"errors"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/textfile"
)

// Usable reports what this version cannot do for the configuration, and TLS files that cannot be used. The error joins
// every [Problem]. Load has asked already; a configuration that was made or changed in code needs it before anything is
// opened.
func (c *Config) Usable() error {
	var errs []error
	for _, p := range c.unusable() {
		p.Where = c.Origin(p.Key).Where
		errs = append(errs, p)
	}
	return errors.Join(errs...)
}

func (c *Config) unusable() []*Problem {
	var out []*Problem
	keys, err := c.Crypt.Keys()
	if p := (*Problem)(nil); errors.As(err, &p) {
		out = append(out, p)
	} else if c.Crypt.Enabled && len(keys) == 0 {
		out = append(out, &Problem{
			Key: "encryption.enabled", Given: "true", from: []string{"encryption.key"},
			Takes: "expected a key in encryption.key or encryption.key_file",
		})
	}
	// To run without what was asked for would break a promise.
	if c.SchemaRegistry.URL != "" {
		if _, _, err := c.SchemaRegistry.Load(); err != nil {
			p := &Problem{Key: "schema_registry", Takes: err.Error()}
			errors.As(err, &p)
			out = append(out, p)
		}
	}
	if t := c.Telemetry; t.Enabled {
		if t.LogsTransport != "http" {
			out = append(out, &Problem{Key: "telemetry.logs.transport", Given: strconv.Quote(t.LogsTransport),
				Takes: `expected "http" while telemetry.enabled is true: this version exports over HTTP only`, from: []string{"telemetry.enabled"}})
		}
		if _, err := t.Exporter(); err != nil {
			p := &Problem{Key: "telemetry", Takes: err.Error()}
			errors.As(err, &p)
			out = append(out, p)
		}
		if t.MetricsEndpoint != "" && !c.HTTP.Enabled {
			out = append(out, &Problem{Key: "telemetry.metrics.endpoint", Given: show(redact("telemetry.metrics.endpoint", t.MetricsEndpoint)),
				Takes: "expected no value while http.enabled is false: metrics require the HTTP listener", from: []string{"http.enabled"}})
		}
	}
	if !c.TCP.Enabled && !c.HTTP.Enabled && !c.QUIC.Enabled && !c.WebSocket.Enabled {
		out = append(out, &Problem{Key: "tcp.enabled", Given: "false", Takes: "expected true: at least one transport must be enabled"})
	}
	if t := c.TCP.TLS; c.TCP.Enabled && t.Enabled {
		out = append(out, t.unusable("tcp.tls", "tcp.tls.enabled")...)
	}
	if c.QUIC.Enabled {
		out = append(out, c.QUIC.TLS().unusable("quic.certificate", "quic.enabled")...)
	}
	if w := c.WebSocket; w.Enabled {
		if w.AcceptUnmasked {
			out = append(out, &Problem{Key: "websocket.accept_unmasked_frames", Given: "true",
				Takes: "expected false: the WebSocket standard requires masked frames"})
		}
		if w.TLS.Enabled {
			out = append(out, w.TLS.unusable("websocket.tls", "websocket.tls.enabled")...)
		}
	}
	out = append(out, c.unusablePlaintext()...)
	out = append(out, c.unusableKafka()...)
	out = append(out, c.unusableJoin()...)
	out = append(out, c.unusableTiered()...)
	out = append(out, c.unusableRegistry()...)
	if h := c.HTTP; h.Enabled || c.SchemaRegistry.Address != "" {
		if h.TLS.Enabled {
			out = append(out, h.TLS.unusable("http.tls", "http.tls.enabled")...)
		}
	}
	if t := c.Cluster.TLS; c.Cluster.Enabled && t.Enabled {
		out = append(out, TLS{SelfSigned: t.SelfSigned, CertFile: t.CertFile, KeyFile: t.KeyFile}.unusable("cluster.tls",
			"cluster.tls.enabled")...)
		out = append(out, t.unusableAuthority()...)
	}
	return out
}

// unusable checks the files of a TLS that the key on has enabled. Its own keys begin with prefix.
func (t TLS) unusable(prefix, on string) []*Problem {
	if t.SelfMade() {
		return nil
	}
	from := []string{prefix + ".self_signed"}
	var out []*Problem
	read := func(key, file, what string) []byte {
		pem, err := textfile.Read(file)
		if err != nil {
			out = append(out, &Problem{Key: prefix + key, Given: strconv.Quote(file), Takes: "expected a file with " + what + " (PEM) while " + on +
				" is true: " + err.Error(), from: from})
		}
		return pem
	}
	certificate, private := read(".cert_file", t.CertFile, "a certificate"), read(".key_file", t.KeyFile, "its private key")
	if certificate == nil && !t.named() {
		out = out[:1] // the missing key is not reported either
	}
	if certificate == nil && prefix != "http.tls" && !strings.HasPrefix(prefix, "kafka.listeners.") {
		out[0].Takes += "; without " + prefix + ".cert_file, " + prefix + ".self_signed = true generates one at each start"
	}
	if len(out) > 0 {
		return out
	}
	if _, err := tls.X509KeyPair(certificate, private); err != nil {
		out = append(out, &Problem{
			Key: prefix + ".cert_file", Given: strconv.Quote(t.CertFile), from: append(from, prefix+".key_file"),
			Takes: "expected a certificate file (PEM) that matches the private key in " + prefix + ".key_file (" + strconv.Quote(t.KeyFile) + "): " +
				err.Error(),
		})
	}
	return out
}

// unusableAuthority checks who must have signed the certificates of nodes.
func (t ClusterTLS) unusableAuthority() []*Problem {
	p := &Problem{Key: "cluster.tls.ca_file", Given: strconv.Quote(t.CAFile), from: []string{"cluster.tls.self_signed"}}
	const takes = "expected the certificate file (PEM) of the CA that signed cluster.tls.cert_file"
	if t.CAFile == "" {
		if t.SelfSigned {
			return nil
		}
		p.Given, p.Takes = "nothing", takes+" while cluster.tls.self_signed is false"
		return []*Problem{p}
	}
	_, err := textfile.Authorities(t.CAFile)
	if err == nil {
		return nil
	}
	p.Takes = takes + ": " + err.Error()
	return []*Problem{p}
}
