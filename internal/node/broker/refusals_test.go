package broker

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Over HTTP a user name may fill the request body, and needs no login to get into the log.
func TestRefusedLoginIsLoggedBriefly(t *testing.T) {
	t.Parallel()
	var text logText
	r := newRigWith(t, metadata.Config{}, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&text, nil)) })
	login := &wire.LoginRegister{Username: strings.Repeat("x", 1<<20), Password: "secret"}
	if _, err := r.connect().conn.Authenticate(login, nil); err == nil {
		t.Fatal("logged in")
	}
	r.b.Close()
	if len(text.String()) > 500 || !strings.Contains(text.String(), "user=xxx") {
		t.Errorf("logged %d bytes: %.200s", len(text.String()), text.String())
	}
}

// A wrong password is answered late. So checking it for a user who may not change it would tell that user whether a guess was right.
func TestForbiddenPasswordChangeChecksNoPassword(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	bob := r.user(r.root(), "bob", nil)
	bob.want(&wire.ChangePassword{User: wire.Name("root"), CurrentPassword: "guess", NewPassword: "other"}, wire.ErrUnauthorized)
	if n := r.b.refusals.count.Load(); n != 0 {
		t.Errorf("%d passwords were checked and refused", n)
	}
}
