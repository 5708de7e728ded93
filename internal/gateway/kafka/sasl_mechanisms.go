package kafka

import (
	"bytes"
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/xdg-go/scram"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/gateway/issuer"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

const (
	mechanismPlain  = "PLAIN"
	mechanismBearer = "OAUTHBEARER"

	// maxSessionLifetime is how long a bearer token is accepted without another check, since its issuer may withdraw the key.
	maxSessionLifetime = time.Hour
)

var errMalformedSASL = errorf(codeSASLAuthenticationFailed, "authentication failed: malformed SASL message, or one that names another user")

// saslStep processes a client's message. Once it is done without an error, the connection is logged in.
type saslStep func(message []byte) (reply []byte, done bool, err error)

// newExchange starts the exchange of an enabled mechanism.
func (c *conn) newExchange(mechanism string) saslStep {
	switch mechanism {
	case mechanismPlain:
		return c.loginPlain
	case mechanismBearer:
		return c.loginBearer
	}
	return c.newScramExchange(credential.ScramMechanism(mechanism))
}

// parsePlain reads a PLAIN message (RFC 4616): authorization identity, user name and password, separated by zero bytes.
func parsePlain(message []byte) (user, secret string, ok bool) {
	fields := bytes.SplitN(message, []byte{0}, 3)
	if len(fields) != 3 || len(fields[0]) > 0 && !bytes.Equal(fields[0], fields[1]) {
		return "", "", false
	}
	return string(fields[1]), string(fields[2]), true
}

func (c *conn) loginPlain(message []byte) (reply []byte, done bool, err error) {
	user, secret, ok := parsePlain(message)
	if !ok {
		return nil, true, errMalformedSASL
	}
	return nil, true, c.attemptLogin(func() error { return c.client.Login(user, secret) })
}

// parseBearer reads an OAUTHBEARER message (RFC 7628): a GS2 header with an optional user name, and key-value pairs that each end with
// the byte 1. Keys other than auth are ignored.
func parseBearer(message []byte) (user, token string, ok bool) {
	header, pairs, _ := strings.Cut(string(message), ",\x01")
	binding, identity, _ := strings.Cut(header, ",")
	user, named := strings.CutPrefix(identity, "a=")
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if scheme, value, _ := strings.Cut(pair, " "); strings.EqualFold(scheme, "auth=Bearer") {
			token = strings.TrimSpace(value)
		}
	}
	ok = (binding == "n" || binding == "y") && (named || identity == "") && token != "" && strings.HasSuffix(pairs, "\x01\x01")
	return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(user), token, ok
}

func (c *conn) loginBearer(message []byte) (reply []byte, done bool, err error) {
	user, token, ok := parseBearer(message)
	if !ok {
		return nil, true, errMalformedSASL
	}
	return nil, true, c.attemptLogin(func() error { return c.verifyBearer(user, token) })
}

func (c *conn) verifyBearer(user, token string) error {
	transient := false
	var refusal *wire.Refusal
	err := c.client.LoginVerified(user, func() (broker.Identity, error) {
		grant, err := c.g.cfg.Issuers.Verify(c.g.ctx, token)
		c.sessionEnd = time.Now().Add(min(time.Until(grant.Expires), maxSessionLifetime))
		transient = errors.Is(err, issuer.ErrKeysUnavailable) || errors.Is(err, wire.ErrTransientNotAccepted)
		refusal, _ = errors.AsType[*wire.Refusal](err)
		return grant.Identity, err
	})
	if transient {
		return wire.ErrTransientNotAccepted
	}
	if refusal != nil && errors.Is(err, wire.ErrUnauthenticated) {
		return errorf(codeSASLAuthenticationFailed, "authentication failed: %s", refusal.Reason)
	}
	return err
}

// newScramExchange returns a step that keeps the state of one SCRAM conversation. An unknown user gets a fake credential, and so fails at
// the same point as a wrong password.
func (c *conn) newScramExchange(m credential.ScramMechanism) saslStep {
	var login *broker.ScramLogin
	var unavailable error
	server, _ := scram.HashGeneratorFcn(m.Hash).NewServer(func(user string) (scram.StoredCredentials, error) { // it has no error
		unavailable = c.attemptLogin(func() (err error) {
			login, err = c.client.BeginScram(m, user)
			return err
		})
		if unavailable != nil {
			return scram.StoredCredentials{}, unavailable
		}
		return scram.StoredCredentials{
			KeyFactors: scram.KeyFactors{Salt: string(login.Salt), Iters: login.Iterations}, StoredKey: login.StoredKey, ServerKey: login.ServerKey,
		}, nil
	})
	exchange := server.NewConversation()
	return func(message []byte) ([]byte, bool, error) {
		reply, failure := exchange.Step(string(message))
		switch as := exchange.AuthzID(); {
		case unavailable != nil:
			return nil, true, unavailable
		case login == nil, as != "" && as != exchange.Username():
			return nil, true, errMalformedSASL
		case !exchange.Done():
			return []byte(reply), false, nil
		case !exchange.Valid():
			failure = cmp.Or(failure, errMalformedSASL)
		}
		return []byte(reply), true, login.Finish(failure)
	}
}
