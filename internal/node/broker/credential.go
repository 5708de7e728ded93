package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Sessions, tickets and HTTP tokens all derive from one login, and carry its Identity along:
//
//   - Deleting a personal access token ends everything that derives from it. See selfRevocationGrace for the one exception.
//   - A new ticket, HTTP token or access token is issued only while the login could be repeated. So a password change or the expiry of
//     an access token leaves open sessions alone, but nothing can prolong them.

// Identity is an authenticated user, with the credential of the original login.
type Identity struct {
	User uint32
	// Created is the user's creation time in microseconds, which distinguishes it from a later user with the same id; 0 matches any.
	Created uint64
	// Revision is the user's credential revision at the login; 0 = the credential is unknown.
	Revision uint64
	// Token is the hash of the personal access token; empty for a password.
	Token string
	// Login tells the logins with one access token apart: it identifies the connection or the HTTP token. Empty for a password.
	Login string
	// Delegated is set if the login is anonymous, or used a certificate or an issuer's token. It cannot create access tokens, which would
	// outlive it.
	Delegated bool
	// FromProvider is set by [Broker.ProviderIdentity]. Such a login cannot give itself a SCRAM credential.
	FromProvider bool
	// Groups are those of an issuer's token; zero if the issuer has no groups_claim.
	Groups acl.Groups
}

func identityOf(user *metadata.User, token string) Identity {
	return Identity{User: user.ID, Created: user.CreatedAt, Revision: user.Revision, Token: token}
}

// user finds the user; nil = it was deleted.
func (who Identity) user(cat *metadata.Catalog) *metadata.User {
	user := cat.UserByID(who.User)
	if user == nil || who.Created != 0 && user.CreatedAt != who.Created {
		return nil
	}
	return user
}

// revoked reports whether the login used an access token that has been deleted.
func (who Identity) revoked(cat *metadata.Catalog) bool {
	return who.Token != "" && cat.TokenByHash(who.Token) == nil
}

// renewable reports whether the credential of the login is still valid at now (microseconds since 1970).
func (who Identity) renewable(cat *metadata.Catalog, now uint64) bool {
	user := who.user(cat)
	switch {
	case user == nil || !user.Active:
		return false
	case who.Token != "":
		token := cat.TokenByHash(who.Token)
		return token != nil && !token.Expired(now)
	case who.Revision == 0:
		return false
	}
	return who.Revision == user.Revision
}

// loginEnded reports whether a login's access token has been deleted, and the login is not in its grace period.
func (b *Broker) loginEnded(who Identity, cat *metadata.Catalog) bool {
	return who.revoked(cat) && !b.selfRevoked.contains(who, time.Now())
}

// revoked reports whether a session has ended with its access token.
func (b *Broker) revoked(bound *binding) bool {
	return b.loginEnded(bound.login, b.cfg.Metadata.Catalog())
}

// CheckRevoked returns [wire.ErrUnauthenticated] if the login used an access token that has been deleted, and
// [wire.ErrTransientNotAccepted] if this node cannot tell. It may be called from any goroutine.
func (c *Conn) CheckRevoked(who Identity) error {
	return c.auth.confirm(func(cat *metadata.Catalog) bool { return !c.b.loginEnded(who, cat) }, wire.ErrUnauthenticated)
}

// CheckRenewable returns [wire.ErrInvalidAccessToken] unless the credential of the login is still valid, and
// [wire.ErrTransientNotAccepted] if this node cannot tell. It may be called from any goroutine.
func (c *Conn) CheckRenewable(who Identity) error {
	return c.auth.confirm(func(cat *metadata.Catalog) bool { return who.renewable(cat, c.b.cfg.Clock.Now()) }, wire.ErrInvalidAccessToken)
}

// checkTokenCreation returns an error unless a login may create an access token, which outlives the login's own credential.
func (c *Conn) checkTokenCreation(who Identity) error {
	switch {
	case who.revoked(c.b.cfg.Metadata.Catalog()): // in its grace period
		return wire.ErrUnauthenticated
	case who.Delegated:
		return wire.ErrUnauthorized
	case who.Token == "" && who.Revision == 0: // another program has signed its HTTP token, which no password change revokes
		return nil
	}
	refusal := wire.ErrUnauthorized
	if c.peer.Transport == wire.TransportHTTP {
		refusal = wire.ErrUnauthenticated // a client that knows the new password logs in again
	}
	renewed := who
	renewed.Revision = cmp.Or(c.provenRevision.Load(), who.Revision)
	return c.auth.confirm(func(cat *metadata.Catalog) bool {
		now := c.b.cfg.Clock.Now()
		return who.renewable(cat, now) || renewed.renewable(cat, now)
	}, refusal)
}

// pinToken returns the pin of the login's access token, if it has one. The creation of another token carries it, so that it fails if it is
// applied after the deletion of the user's tokens.
func (who Identity) pinToken(cat *metadata.Catalog) (wire.Pins, error) {
	if who.Token == "" {
		return "", nil
	}
	token := cat.TokenByHash(who.Token)
	if token == nil {
		return "", wire.ErrUnauthenticated
	}
	return cat.Pin(token.User, wire.Object{Kind: wire.ObjectToken, Name: wire.Name(token.Name)}), nil
}

// changesOwnLogin reports whether a request changes the user's own password or name, after which the connection could still repeat its
// login. An HTTP connection could not: behind a proxy, it also carries the requests of whoever has stolen the HTTP token.
func (c *Conn) changesOwnLogin(user uint32, q wire.Request) bool {
	var target *metadata.User
	switch q := q.(type) {
	case *wire.ChangePassword:
		target = c.b.cfg.Metadata.Catalog().User(q.User)
	case *wire.UpdateUser:
		if current := c.b.cfg.Metadata.Catalog().User(q.User); current != nil && q.Username != nil && *q.Username != current.Name {
			target = current
		}
	}
	return target != nil && target.ID == user && c.peer.Transport != wire.TransportHTTP
}

// ticket answers 9001: a token for further logins of the same user, while the credential of this one is valid.
func ticket(_ context.Context, a *Access, _ *wire.Ticket) (wire.Reply, error) {
	cat, now := a.Catalog, a.c.b.cfg.Clock.Now()
	if !a.bound.login.renewable(cat, now) {
		return nil, wire.ErrUnauthorized
	}
	user := a.bound.login.user(cat)
	t := credential.Ticket{
		User: user.ID, Revision: user.Revision, Token: a.bound.login.Token, Expiry: now + uint64(credential.TicketValidity.Microseconds()),
	}
	if _, err := rand.Read(t.Nonce[:]); err != nil {
		a.c.b.cfg.Logger.Error("cannot generate a ticket nonce", "error", err)
		return nil, wire.ErrFeatureUnavailable
	}
	return &wire.TicketReply{
		Token: credential.IssueTicket(cat.TicketKey(), t), Valid: uint64(credential.TicketValidity.Microseconds()),
	}, nil
}
