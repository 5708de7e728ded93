package broker

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// SASL/PLAIN tries its secret as a password and as a token. The log must not blame a token for a mistyped password.
func TestWrongPasswordIsNotLoggedAsToken(t *testing.T) {
	t.Parallel()
	var text logText
	r := newRigWith(t, metadata.Config{}, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&text, nil)) })
	k := r.b.ConnectKafka(netip.AddrPort{})
	password, token := &wire.LoginRegister{Username: "root", Password: "typo"}, &wire.LoginRegisterWithPat{Token: "typo"}
	if _, err := k.c.Authenticate(password, token); err == nil {
		t.Fatal("a wrong password was accepted")
	}
	k.Close()
	r.b.Close()
	if !strings.Contains(text.String(), "reason=InvalidCredentials") {
		t.Error(text.String())
	}
}
