package hints

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/wire"
)

// A login that times out because a TLS port keeps closing the connection is not a sign of lost quorum.
func TestHintAfterLoginTimeout(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]string{
		io.EOF: "?tls=true", wire.ErrTransientNotAccepted: "lost quorum",
		&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}:                           "tls_ca_file",
		&tls.CertificateVerificationError{Err: x509.HostnameError{Certificate: new(x509.Certificate)}}: "tls_domain",
	} {
		err := fmt.Errorf("%w: last error: %w", connect.ErrLoginTimeout, &client.LinkError{Op: "read", Err: cause})
		if got := Advice(nil, err); !strings.Contains(got, want) {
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
		if got := Advice(&kong.Node{Name: c.command}, c.err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %v: got %q, want %q", c.command, c.err, got, c.want)
		}
	}
}
