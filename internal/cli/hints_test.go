package cli

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// TestHintsAboutTLS: what does not fit between a client and a port with TLS is told as that, and not as a server that is missing.
func TestHintsAboutTLS(t *testing.T) {
	t.Parallel()
	ca := testca.New(t, "ca")
	authority, own := ca.CertFile, ca.Issue(pkix.Name{CommonName: "node"})
	node := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) {
		c.TCP.TLS = config.TLS{Enabled: true, CertFile: own.CertFile, KeyFile: own.KeyFile}
	}))
	for query, want := range map[string]string{
		"":          "?tls=true",
		"&tls=true": "tls_ca_file=",
		"&tls=true&tls_domain=elsewhere&tls_ca_file=" + authority: "tls_domain=NAME",
	} {
		var told bytes.Buffer
		connect := "iggy://user:password@" + node.Addr() + "?reconnection_retries=0" + query
		code := Run(t.Context(), Process{
			Args: []string{"--connect", connect, "me"}, Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: &told,
			Getenv: func(string) string { return "" },
		})
		lines := strings.Split(strings.TrimSpace(told.String()), "\n")
		if code == 0 || !strings.Contains(lines[len(lines)-1], want) || strings.Contains(told.String(), "Is a server running") {
			t.Errorf("%s: code %d\n%s", query, code, told.String())
		}
	}
}

// A login that times out because a TLS port keeps closing the connection is not a sign of lost quorum.
func TestHintAfterLoginTimeout(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]string{
		io.EOF: "?tls=true", wire.ErrTransientNotAccepted: "lost quorum",
		&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}:                           "tls_ca_file",
		&tls.CertificateVerificationError{Err: x509.HostnameError{Certificate: new(x509.Certificate)}}: "tls_domain",
	} {
		err := fmt.Errorf("%w: last error: %w", connect.ErrLoginTimeout, &client.LinkError{Op: "read", Err: cause})
		if got := advice(nil, err); !strings.Contains(got, want) {
			t.Errorf("%v: hint %q, want %q", cause, got, want)
		}
	}
}

func TestHintsNameEveryCauseOfACode(t *testing.T) {
	for _, c := range []struct {
		command string
		err     error
		want    string
	}{
		{"produce", wire.ErrUnauthorized, "an ACL that allows Write"},
		{"consume", wire.ErrUnauthorized, "an ACL that allows Read"},
		{"create", wire.ErrTooManyPartitions, "metadata.partitions_max"},
	} {
		if got := advice(&kong.Node{Name: c.command}, c.err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %v: got %q, want %q", c.command, c.err, got, c.want)
		}
	}
}
