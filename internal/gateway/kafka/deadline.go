package kafka

import (
	"errors"
	"os"
	"time"
)

// owesCredentials reports whether the client must present a certificate or complete SASL before it can be served.
func (c *conn) owesCredentials() bool {
	if c.auth != undecided {
		return c.auth != authenticated
	}
	return c.listener.AnonymousUser == "" || c.listener.RequiresCertificate && c.certificateEnd.IsZero()
}

// deadline returns the end of a wait for the client. The short time to authenticate applies only to one that owes credentials: some
// libraries connect early, and send nothing, not even a TLS handshake, until their first call.
func (c *conn) deadline(after time.Duration) time.Time {
	if c.owesCredentials() {
		return c.authDeadline
	}
	return time.Now().Add(after)
}

// explainTimeout turns the end of the time to authenticate into a refusal, which is logged.
func (c *conn) explainTimeout(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) && c.closing.Err() == nil && c.owesCredentials() {
		return refuse("the client did not authenticate in time on the listener %q; if it connects early, raise message_bus.handshake_grace (%v)",
			c.listener.Name, c.g.cfg.HandshakeTimeout)
	}
	return err
}
