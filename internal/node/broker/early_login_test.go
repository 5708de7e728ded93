package broker

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// During a rolling upgrade, each client of protocol 0.12 retries its login several times per second. That must neither flood the log
// nor use up the lines that report wrong passwords.
func TestLoginsBeforeTheUpgradeDoNotFloodTheLog(t *testing.T) {
	t.Parallel()
	var text logText
	r := newRigWith(t, metadata.Config{}, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&text, nil)) })
	p := r.connect()
	login := &wire.LoginRegister{Username: "root", Password: rootPassword}
	for range refusalLines {
		if _, err := p.conn.LoginLeased(p.client, metadata.BindSecret{1}, login, nil); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Fatalf("login: %v", err)
		}
	}
	if _, err := p.conn.Authenticate(&wire.LoginRegister{Username: "mallory", Password: "guess"}, nil); err == nil {
		t.Fatal("logged in with a wrong password")
	}
	r.b.Close()
	if n := strings.Count(text.String(), "once all nodes have been upgraded"); n != 1 {
		t.Errorf("the refusal was logged %d times, want once", n)
	}
	if !strings.Contains(text.String(), "user=mallory") {
		t.Error("the wrong password was not logged")
	}
}
