package registry

import (
	"crypto/sha256"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/schemas"
	"github.com/whippetmq/whippet/wire"
)

const (
	maxLogins     = 4096 // a full cache starts over
	loginLifetime = 5 * time.Minute
)

// admit authenticates a request, and applies the quotas on connections and requests.
func (g *Gateway) admit(r *http.Request) (*broker.Access, error) {
	c := r.Context().Value(clientKey{}).(*client)
	if err := c.admitAddress(); err != nil {
		return nil, schemas.Errorf(http.StatusTooManyRequests, "%v", err)
	}
	if err := new(http.CrossOriginProtection).Check(r); err != nil { // any web page could otherwise act as the anonymous user
		return nil, schemas.Errorf(schemas.Forbidden, "%v", err)
	}
	who, err := c.broker.Admit(func() (broker.Identity, error) { return g.identify(c, r) })
	var access *broker.Access
	if err == nil {
		access, err = c.broker.AccessOf(who)
	}
	if err == nil {
		err = access.CheckLogin()
	}
	switch {
	case errors.Is(err, wire.ErrTransientNotAccepted):
		return nil, errors.New("this node cannot check the login: it is starting, overloaded, or cut off from the quorum")
	case err != nil:
		return nil, schemas.Errorf(http.StatusUnauthorized, "authentication failed: send a valid user name and password, or a bearer token")
	}
	err = c.broker.AdmitUser(who)
	if buckets := c.broker.Quotas(who.User); err == nil && buckets != nil {
		err = c.broker.AwaitQuota(r.Context(), buckets, quota.RequestPercentage, 1)
	}
	if err != nil {
		return nil, schemas.Errorf(http.StatusTooManyRequests, "%v", err)
	}
	return access, nil
}

func (g *Gateway) identify(c *client, r *http.Request) (broker.Identity, error) {
	header := r.Header.Get("Authorization")
	if header == "" {
		return g.anonymous(c)
	}
	key := loginKey{c.host, sha256.Sum256([]byte(g.logins.salt + header))}
	if l := g.logins.get(key); time.Now().Before(l.until) && g.cfg.Broker.Active(l.who) && l.check(c.broker, l.who) == nil {
		return l.who, nil
	}
	l, err := g.authenticate(c.broker, r)
	if err != nil {
		return broker.Identity{}, err
	}
	g.logins.put(key, l)
	return l.who, l.check(c.broker, l.who)
}

func (g *Gateway) anonymous(c *client) (broker.Identity, error) {
	switch who, exists := g.cfg.Broker.IdentityByName(g.cfg.AnonymousUser); {
	case exists:
		return who, nil
	case g.cfg.AnonymousUser != "" && (g.cfg.Broker.UserCount() == 0 || !c.broker.HasSynced()):
		return who, wire.ErrTransientNotAccepted
	default:
		return who, wire.ErrUnauthenticated
	}
}

// authenticate checks Basic or Bearer credentials. As with SASL PLAIN, a user's access token may take the place of the password.
func (g *Gateway) authenticate(conn *broker.Conn, r *http.Request) (l login, err error) {
	l = login{until: time.Now().Add(loginLifetime), check: (*broker.Conn).CheckRenewable}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch name, password, basic := r.BasicAuth(); {
	case basic:
		var asToken *wire.LoginRegisterWithPat
		if !credential.IsTicket(password) { // failed tickets are not rate limited
			asToken = &wire.LoginRegisterWithPat{Token: password}
		}
		l.who, err = conn.Authenticate(&wire.LoginRegister{Username: name, Password: password}, asToken)
		if named, exists := g.cfg.Broker.IdentityByName(name); err == nil && (!exists || named.User != l.who.User) {
			err = wire.ErrUnauthenticated
		}
	case !strings.EqualFold(scheme, "Bearer"):
		err = wire.ErrUnauthenticated
	case strings.Count(token, ".") == 2: // an access token has no dot
		l.who, l.until, err = g.cfg.VerifyToken(r.Context(), token)
		if l.check = (*broker.Conn).CheckRevoked; !errors.Is(err, wire.ErrTransientNotAccepted) {
			conn.RecordBearerLogin(l.who, err)
		}
	default:
		if l.who, err = conn.Authenticate(nil, &wire.LoginRegisterWithPat{Token: token}); credential.IsTicket(token) {
			l.until = time.Time{} // it expires sooner than a cached login
		}
	}
	return l, err
}

// login is the result of checking credentials, which is too slow for every request.
type login struct {
	who   broker.Identity
	until time.Time
	check func(*broker.Conn, broker.Identity) error // fails once the credentials are revoked
}

// loginKey includes the host, so that the audit log has a login from each.
type loginKey struct {
	host   netip.Addr
	header [sha256.Size]byte
}

type loginCache struct {
	salt string

	mu      sync.Mutex
	entries map[loginKey]login
}

func (c *loginCache) get(key loginKey) login {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[key]
}

func (c *loginCache) put(key loginKey, l login) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) >= maxLogins {
		clear(c.entries)
	}
	c.entries[key] = l
}
