package kafka

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/wire"
)

const mechanismPlain = "PLAIN"

// authState is the progress of a connection's authentication.
type authState uint8

const (
	undecided       authState = iota // the first request after ApiVersions chooses between SASL and anonymous access
	expectToken                      // in a SaslAuthenticate request
	expectBareToken                  // without a request header, after version 0 of the handshake
	authenticated
	failed // no further request is read
)

var errCredentials = errorf(codeSASLAuthenticationFailed, "authentication failed: invalid user name, password or access token")

// checkAuthenticated admits a request to an API. It logs a client that does not use SASL in as the anonymous user.
func (c *conn) checkAuthenticated(a *api) error {
	user := c.g.cfg.AnonymousUser
	switch {
	case a.public || c.auth == authenticated:
		return nil
	case c.auth != undecided || user == "":
		return refuse("%s request before authentication: configure SASL/PLAIN in the client, or set kafka.anonymous_user", a.key.Name())
	}
	switch err := c.client.LoginAnonymous(user); {
	case errors.Is(err, wire.ErrUnauthenticated):
		return refuse("kafka.anonymous_user %q does not exist or is inactive", user)
	case err != nil:
		return err
	}
	c.auth = authenticated
	return nil
}

func (c *conn) saslHandshake(req *kmsg.SASLHandshakeRequest) finisher {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.SupportedMechanisms = []string{mechanismPlain}
	switch {
	case c.auth != undecided:
		resp.ErrorCode, c.auth = codeIllegalSASLState, failed
	case req.Mechanism != mechanismPlain:
		resp.ErrorCode, c.auth = codeUnsupportedSASLMechanism, failed
	case req.Version == 0:
		c.auth = expectBareToken
	default:
		c.auth = expectToken
	}
	return completed(resp, nil)
}

func (c *conn) saslAuthenticate(req *kmsg.SASLAuthenticateRequest) finisher {
	err := errorf(codeIllegalSASLState, "SaslAuthenticate must follow SaslHandshake")
	if c.auth == expectToken {
		err = c.login(req.SASLAuthBytes)
	}
	if err != nil {
		c.auth = failed
	}
	if errors.Is(err, wire.ErrTransientNotAccepted) {
		return completed(nil, err) // clients take any error code as final, but reconnect after a disconnect
	}
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	resp.ErrorCode, resp.ErrorMessage = describeError(err)
	return completed(resp, nil)
}

// readBareToken reads a token that is framed only by its length, and answers with an empty one.
func (c *conn) readBareToken(size int64) error {
	if size > maxUnauthenticated {
		return refuse("SASL token of %d bytes exceeds the limit of %d", size, maxUnauthenticated)
	}
	token, err := c.readBody(int(size), new(gateway.BodyShare))
	defer token.Release()
	if err != nil {
		return err
	}
	if err := c.login(token.B); err != nil {
		return fmt.Errorf("SASL: %w", err)
	}
	c.queue <- exchange{finish: func() (kmsg.Response, error) { return nil, c.write(make([]byte, lengthSize)) }}
	return nil
}

// login checks a PLAIN message (RFC 4616): authorization identity, user name and password, separated by zero bytes.
func (c *conn) login(message []byte) error {
	fields := bytes.SplitN(message, []byte{0}, 3)
	if len(fields) != 3 || len(fields[0]) > 0 && !bytes.Equal(fields[0], fields[1]) {
		return errorf(codeSASLAuthenticationFailed, "authentication failed: malformed PLAIN message, or one that asks to act as another user")
	}
	switch err := c.client.Login(string(fields[1]), string(fields[2])); {
	case errors.Is(err, wire.ErrUnauthenticated):
		return errCredentials
	case err != nil:
		return err
	}
	c.auth = authenticated
	return nil
}
