package cli

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// TestHintsAboutTLS: what does not fit between a client and a port with TLS is told as that, and not as a server that is missing.
func TestHintsAboutTLS(t *testing.T) {
	t.Parallel()
	port := httptest.NewUnstartedServer(nil) // a handshake is all that it comes to
	port.Config.ErrorLog = log.New(io.Discard, "", 0)
	port.StartTLS()
	defer port.Close()
	authority := filepath.Join(t.TempDir(), "ca.crt")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: port.Certificate().Raw})
	if err := os.WriteFile(authority, text, 0o600); err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]string{
		"":          "?tls=true",
		"&tls=true": "tls_ca_file=",
		"&tls=true&tls_domain=elsewhere&tls_ca_file=" + authority: "tls_domain=NAME",
	} {
		var told bytes.Buffer
		connect := "iggy://user:password@" + port.Listener.Addr().String() + "?reconnection_retries=0" + query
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
	for cause, want := range map[error]string{io.EOF: "?tls=true", wire.ErrTransientNotAccepted: "lost quorum"} {
		err := fmt.Errorf("%w: last error: %w", errNoSignIn, &client.LinkError{Op: "read", Err: cause})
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
