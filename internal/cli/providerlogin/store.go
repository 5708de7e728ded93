// Package providerlogin keeps a login at an identity provider between commands, and renews its access token.
//
// A login is saved for one cluster address, as two secrets. The access token has its own, because with many groups it exceeds what some
// keyrings take: it then goes to the file, and the refresh token stays in the keyring.
//
// A provider that rotates refresh tokens ends a login when it sees one twice. So a command holds the address's lock from reading the
// refresh token until it has stored the successor.
package providerlogin

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/auth/oauthtoken"
	"github.com/whippetmq/whippet/internal/cli/secrets"
)

const (
	loginAccount  = "login"
	accessAccount = "access-token"
	// lockWait covers another command's request to the provider.
	lockWait = 3 * oauthtoken.RequestTimeout
)

// Cluster is where a login's tokens may go.
type Cluster struct {
	Addresses   []string `json:"addresses"` // the login is saved under the first
	VerifiedTLS bool     `json:"verified_tls"`
}

// Login is a login of one user for one cluster. Its methods are safe for concurrent use.
type Login struct {
	Provider oauthtoken.PublicClient
	Cluster  Cluster

	id     string // distinguishes it from a later login for the same address, which may be another user's
	store  secrets.Store
	access atomic.Pointer[accessToken] // never nil
}

// loginEntry is the secret of loginAccount.
type loginEntry struct {
	ID           string                  `json:"id"`
	Provider     oauthtoken.PublicClient `json:"provider"`
	Cluster      Cluster                 `json:"cluster"`
	RefreshToken string                  `json:"refresh_token"`
}

// accessToken is the secret of accessAccount. Its times have no monotonic reading, which would stand still while the machine sleeps.
type accessToken struct {
	LoginID string    `json:"login_id"`
	Token   string    `json:"token"`
	RenewAt time.Time `json:"renew_at"`
	Expiry  time.Time `json:"expiry"`
}

func service(address string) string { return "whippet-oidc:" + address }

// New returns a login that is not saved yet.
func New(store secrets.Store, provider oauthtoken.PublicClient, cluster Cluster, grant oauthtoken.Grant) *Login {
	l := &Login{Provider: provider, Cluster: cluster, id: rand.Text(), store: store}
	l.access.Store(l.accessOf(grant))
	return l
}

// Load returns the login that is saved for an address, or nil.
func Load(store secrets.Store, address string) (*Login, error) {
	var entry loginEntry
	found, err := read(store, address, loginAccount, &entry)
	if !found || len(entry.Cluster.Addresses) == 0 {
		return nil, err
	}
	l := &Login{Provider: entry.Provider, Cluster: entry.Cluster, id: entry.ID, store: store}
	var access accessToken
	found, _ = read(store, address, accessAccount, &access) // a renewal reports the error
	if !found || access.LoginID != l.id {
		access = accessToken{}
	}
	l.access.Store(&access)
	return l, nil
}

// Save stores a new login with its refresh token, in place of any other for its address.
func (l *Login) Save(ctx context.Context, refreshToken string) error {
	lock, err := l.lock(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	return l.save(refreshToken, l.access.Load())
}

// Delete deletes the saved login, and returns its last refresh token for the caller to revoke, or "".
func (l *Login) Delete(ctx context.Context) (refreshToken string, _ error) {
	lock, err := l.lock(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = lock.Close() }()
	var entry loginEntry
	_, err = read(l.store, l.address(), loginAccount, &entry)
	if err != nil || entry.ID != l.id {
		return "", err
	}
	name := service(l.address())
	return entry.RefreshToken, errors.Join(l.store.Delete(name, accessAccount), l.store.Delete(name, loginAccount))
}

func (l *Login) address() string { return l.Cluster.Addresses[0] }

func (l *Login) lock(ctx context.Context) (io.Closer, error) {
	ctx, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	return l.store.Lock(ctx, service(l.address()))
}

// save stores the refresh token first, since the access token can be replaced with it.
func (l *Login) save(refreshToken string, access *accessToken) error {
	entry := loginEntry{ID: l.id, Provider: l.Provider, Cluster: l.Cluster, RefreshToken: refreshToken}
	if err := l.write(loginAccount, entry); err != nil {
		return err
	}
	return l.write(accessAccount, access)
}

func (l *Login) write(account string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("store the token: %w", err)
	}
	return l.store.Set(service(l.address()), account, string(text))
}

// read treats a malformed secret as missing, so that a new login replaces it.
func read(store secrets.Store, address, account string, into any) (found bool, _ error) {
	text, err := store.Get(service(address), account)
	if errors.Is(err, secrets.ErrMissing) {
		return false, nil
	}
	return err == nil && json.Unmarshal([]byte(text), into) == nil, err
}
