package client

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestConnectWarnsOfDisabledTLS(t *testing.T) {
	t.Parallel()
	for connection, want := range map[string]string{
		"iggy://user:secret@host:1?tls=TRUE":                                `option="tls=TRUE"`,
		"iggy+tls://user:secret@host:1?nodelay=true&tls=1":                  `option="tls=1"`,
		"iggy+ws://user:secret@host:1?tls=true&tls_validate_certificate=On": `option="tls_validate_certificate=On"`,
		"iggy+quic://user:secret@host:1?validate_certificate=yes\n":         `option="validate_certificate=yes"`,
		"iggy://user:secret@host:1?tls=true":                                "",
		"iggy://user:secret@host:1?tls=False":                               "",
		"iggy://user:secret&tls=1&@host:1":                                  "",
	} {
		var log bytes.Buffer
		noDial := func(o *Options) { o.EncryptionKey = []byte("too short") }
		_, err := Connect(t.Context(), connection, WithLogger(slog.New(slog.NewTextHandler(&log, nil))), noDial)
		if !errors.Is(err, wire.ErrInvalidEncryptionKey) {
			t.Fatalf("%s: %v", connection, err)
		}
		if got := log.String(); !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "secret") {
			t.Errorf("%s: logged %q, want %q", connection, got, want)
		}
	}
}
