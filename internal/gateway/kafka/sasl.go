package kafka

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/principal"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/wire"
)

// authState is the progress of a connection's authentication.
type authState uint8

const (
	undecided       authState = iota // the first request after ApiVersions chooses between SASL and anonymous access
	expectToken                      // in a SaslAuthenticate request
	expectBareToken                  // without a request header, after version 0 of the handshake
	authenticated
	failed // no further request is read
)

var errCredentials = errorf(codeSASLAuthenticationFailed, "authentication failed: invalid user name, password or token")

// checkAuthenticated admits a request to an API. It logs a client that does not use SASL in as the anonymous user.
func (c *conn) checkAuthenticated(a *api) error {
	user := c.listener.AnonymousUser
	switch {
	case !c.certificateEnd.IsZero() && time.Now().After(c.certificateEnd):
		return refuse("%s request after the client certificate expired at %s", a.key.Name(), c.certificateEnd.UTC().Format(time.RFC3339))
	case a.public:
		return nil
	case !c.sessionEnd.IsZero() && time.Now().After(c.sessionEnd):
		return refuse("%s request after the session has expired: the client must re-authenticate with a new token", a.key.Name())
	case c.auth == authenticated:
		return nil
	case user == "" && len(c.listener.Mechanisms) == 0:
		c.client.RefuseCertificate(principal.ErrNoCertificate.Error())
		return principal.ErrNoCertificate
	case c.auth != undecided || user == "":
		return refuse("%s request before authentication: configure SASL in the client, or set kafka.anonymous_user", a.key.Name())
	}
	switch err := c.client.LoginAnonymous(user); {
	case errors.Is(err, wire.ErrUnauthenticated):
		return refuse("kafka.anonymous_user %q does not exist or is inactive", user)
	case errors.Is(err, wire.ErrTransientNotAccepted):
		return refuse("%s request while the cluster has no quorum, or has a node whose release does not support Kafka", a.key.Name())
	case err != nil:
		return err
	}
	c.auth = authenticated
	return nil
}

// saslHandshake selects a mechanism. A connection that logged in with a bearer token may repeat it to re-authenticate (KIP-368).
func (c *conn) saslHandshake(req *kmsg.SASLHandshakeRequest) finisher {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.SupportedMechanisms = c.listener.Mechanisms
	again := c.auth == authenticated && !c.sessionEnd.IsZero() && req.Mechanism == mechanismBearer && req.Version > 0
	c.authDeadline = c.deadline(idleTimeout) // a voluntary login may begin late, and its response may wait for earlier requests
	switch {
	case again:
		c.auth = expectToken
	case c.auth != undecided:
		resp.ErrorCode, c.auth = codeIllegalSASLState, failed
	case !slices.Contains(resp.SupportedMechanisms, req.Mechanism):
		resp.ErrorCode, c.auth = codeUnsupportedSASLMechanism, failed
	case req.Version == 0:
		c.auth = expectBareToken
	default:
		c.auth = expectToken
	}
	if c.auth != failed {
		c.saslStep = c.newExchange(req.Mechanism)
	} else if !slices.Contains(resp.SupportedMechanisms, req.Mechanism) {
		c.logClose(refuse("the listener %q does not offer the SASL mechanism %.32q: its mechanisms are %v",
			c.listener.Name, req.Mechanism, resp.SupportedMechanisms))
	}
	return completed(resp, nil)
}

// saslAuthenticate runs on the reader, because the state that it leaves decides whether the next request is admitted. Any failure ends the
// connection.
func (c *conn) saslAuthenticate(req *kmsg.SASLAuthenticateRequest) finisher {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	err := errorf(codeIllegalSASLState, "SaslAuthenticate must follow SaslHandshake")
	if c.auth == expectToken {
		resp.SASLAuthBytes, err = c.continueLogin(req.SASLAuthBytes)
	}
	if err != nil {
		c.auth = failed
	} else if !c.sessionEnd.IsZero() {
		resp.SessionLifetimeMillis = max(1, time.Until(c.sessionEnd).Milliseconds())
	}
	if errors.Is(err, wire.ErrTransientNotAccepted) {
		return completed(nil, err) // clients take any error code as final, but reconnect after a disconnect
	}
	resp.ErrorCode, resp.ErrorMessage = describeError(err)
	return completed(resp, nil)
}

const (
	// loginPatience is how long repeatLogin begins attempts. The last one ends within KafkaJS's request timeout of 30 s.
	loginPatience = 24 * time.Second
	loginPause    = 250 * time.Millisecond
)

// attemptLogin runs a step that may be repeated after a transient failure. The repetitions do not use up the client's time to authenticate.
func (c *conn) attemptLogin(step func() error) error {
	began := time.Now()
	err := step()
	for c.needs(repeatLogin) && errors.Is(err, wire.ErrTransientNotAccepted) && time.Since(began) < loginPatience {
		if !clock.Sleep(c.closing, loginPause) || c.clientLeft() {
			break
		}
		err = step()
		c.authDeadline = time.Now().Add(c.g.cfg.HandshakeTimeout)
	}
	return err
}

// readBareToken reads a token that is framed only by its length, and answers in the same way.
func (c *conn) readBareToken(size int64) error {
	if size > maxSASLMessage {
		return refuse("SASL token of %d bytes exceeds the limit of %d", size, maxSASLMessage)
	}
	token, err := c.readBody(int(size), new(gateway.BodyShare))
	defer token.Release()
	if err != nil {
		return err
	}
	reply, err := c.continueLogin(token.request())
	if err != nil {
		return fmt.Errorf("SASL: %w", err)
	}
	frame := append(be.AppendUint32(nil, uint32(len(reply))), reply...)
	c.enqueue(exchange{finish: func() (kmsg.Response, error) { return nil, c.write(frame) }})
	return nil
}

// continueLogin passes a message to the mechanism, and returns its reply.
func (c *conn) continueLogin(message []byte) ([]byte, error) {
	reply, done, err := c.saslStep(message)
	switch {
	case errors.Is(err, wire.ErrUnauthenticated):
		return nil, errCredentials
	case err != nil:
		return nil, err
	case done:
		c.auth, c.saslStep = authenticated, nil
	}
	return reply, nil
}
