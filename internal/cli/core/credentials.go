package core

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/contexts"
	"github.com/whippetmq/whippet/internal/cli/providerlogin"
	"github.com/whippetmq/whippet/internal/cli/secrets"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// UserName returns the name of the connection's user. It is empty without a login.
func (inv *Invocation) UserName() (string, error) {
	if inv.Plan.Dialed.Token == "" && !inv.Plan.OnKafkaListener() {
		return inv.Plan.Dialed.Username, nil
	}
	session, err := inv.Conn.Session(inv.Ctx)
	if err != nil {
		return "", err
	}
	u, err := inv.Conn.User(inv.Ctx, client.ID(session.UserID))
	if Concealed(err) && inv.Plan.OnKafkaListener() {
		return "", nil
	} else if err != nil {
		return "", Failed(err, "look up the current user")
	}
	return u.Username, nil
}

// A login session is a personal access token of this name on the server, kept here between commands.
const (
	SessionToken  = "iggy-cli-session"
	SessionExpiry = 15 * time.Minute
)

func SessionService(address string) string { return SessionToken + ":" + address }

func TokenService(address string) string { return "iggy:" + address }

// Secrets are the tokens that are kept between commands.
func (inv *Invocation) Secrets() (secrets.Store, error) {
	dir, err := contexts.Dir(inv.Getenv)
	return secrets.Store{Dir: dir, Keyring: secrets.HasKeyring(inv.Getenv)}, err
}

// CachedSession is the token of the login session with an address, or "".
func (inv *Invocation) CachedSession(address string) string {
	store, err := inv.Secrets()
	if err != nil {
		return ""
	}
	token, err := store.Get(SessionService(address), SessionToken)
	if err != nil && !errors.Is(err, secrets.ErrMissing) {
		_, _ = fmt.Fprintf(inv.Stderr, "Note: %v\n", err)
	}
	return token
}

// storedToken returns the token of --token-name.
func (inv *Invocation) storedToken(address, name string) (token string, _ error) {
	store, err := inv.Secrets()
	if err == nil {
		token, err = store.Get(TokenService(address), name)
	}
	if errors.Is(err, secrets.ErrMissing) {
		return "", fmt.Errorf("no token named %q is stored for %s: create one with \"whippet user token create --store-token %s\"",
			name, address, localnode.Quote(name))
	}
	return token, err
}

// expiredSession forgets a login session that the server no longer takes, and says so.
func (inv *Invocation) expiredSession(address string) error {
	store, err := inv.Secrets()
	if err == nil {
		err = store.Delete(SessionService(address), SessionToken)
	}
	return errors.Join(fmt.Errorf("the login session with %s has expired: log in again with \"whippet login\"", address), err)
}

// SavedProviderLogin returns the login at a provider that is saved for an address, or nil.
func (inv *Invocation) SavedProviderLogin(address string) *providerlogin.Login {
	store, err := inv.Secrets()
	if err != nil {
		return nil
	}
	login, _ := providerlogin.Load(store, address) // CachedSession reports an unreadable file
	return login
}

// keepLoginRenewed renews the connection's login until the invocation is closed. If the login ends, it stops the command as an interrupt
// does, which leaves it time to commit and acknowledge with the last token.
func (inv *Invocation) keepLoginRenewed(conn *client.Client) {
	login := inv.Plan.Provider
	onKafkaListener := inv.Plan.OnKafkaListener()
	// A command that is interrupted may finish its work first, and needs tokens until then.
	ctx, stop := context.WithCancel(context.Background())
	var renewal sync.WaitGroup
	inv.stopRenewal = func() {
		stop()
		renewal.Wait()
	}
	renewed := func() {
		if onKafkaListener {
			_ = connect.Reauthenticate(ctx, conn) // the client keeps trying, and the command's requests report a failure
		}
	}
	failing := func(err error) { inv.Warn("%v; retrying", err) }
	renewal.Go(func() {
		if err := login.KeepRenewed(ctx, renewed, failing); err != nil {
			inv.Interrupt(err)
		}
	})
}
