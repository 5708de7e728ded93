package source

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	dialTimeout = 5 * time.Second
	// retryTimeout ends the retries of a routed request early enough that its caller gets the cause, and not just a timeout.
	retryTimeout = time.Second
	// idleTimeout is how long an unused connection stays open.
	idleTimeout = time.Minute
	// maxGreeting limits the first response of a connection, that to ApiVersions.
	maxGreeting = 64 << 10
)

// clientID names the mirror in the source's logs and quotas.
const clientID = "whippet-mirror"

var errProfileChanged = errors.New("the login of the profile has changed")

// transport is a franz-go client for one login. A changed login needs a new transport, so that a password is only ever sent over a
// connection that the profile with that password has allowed.
type transport struct {
	*kgo.Client

	cfg      *Config
	login    saslSettings
	outdated atomic.Bool
}

func newTransport(cfg *Config) (*transport, error) {
	p, err := cfg.Profiles.load(cfg.Profile)
	if err != nil {
		return nil, err
	}
	t := &transport{cfg: cfg, login: p.SASL}
	t.Client, err = kgo.NewClient(
		kgo.SeedBrokers(cfg.Bootstrap...), kgo.Dialer(t.dial), kgo.SASL(cfg.Logins.mechanisms(cfg, p.SASL)...), kgo.ClientID(clientID),
		kgo.DisableClientMetrics(), kgo.RetryTimeout(retryTimeout), kgo.RequestTimeoutOverhead(RequestTimeout), kgo.ConnIdleTimeout(idleTimeout),
		kgo.MetadataMinAge(time.Second),
	)
	return t, err
}

// dial opens every connection to a source, whether a user or the source has named the address.
func (t *transport) dial(ctx context.Context, _, address string) (net.Conn, error) {
	p, err := t.cfg.permit(address)
	if err != nil {
		return nil, err
	}
	if !p.SASL.equal(t.login) {
		t.outdated.Store(true)
		return nil, errProfileChanged
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := t.cfg.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if p.tls != nil {
		p.tls.ServerName, _, _ = net.SplitHostPort(address)
		secure := tls.Client(conn, p.tls)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("TLS handshake with %s: %w", address, err)
		}
		conn = secure
	}
	return &kafkaConn{Conn: conn, address: address}, nil
}

// permit returns the current profile if it lists all the addresses.
func (c *Config) permit(addresses ...string) (*profile, error) {
	p, err := c.Profiles.load(c.Profile)
	if err != nil {
		return nil, err
	}
	for _, address := range addresses {
		if !p.allows(address) {
			return nil, fmt.Errorf("%.300q is not in the hosts of profile %s", address, c.Profile)
		}
	}
	return p, nil
}

// kafkaConn fails unless the peer's first bytes are those of a Kafka response. franz-go's errors would quote them, and so let an API user
// read from another service.
type kafkaConn struct {
	net.Conn

	address string
	checked bool
	unread  []byte
}

func (c *kafkaConn) Read(b []byte) (int, error) {
	if !c.checked {
		header := make([]byte, 8) // the size, and the correlation id of the first request, which is 0
		if n, err := io.ReadFull(c.Conn, header); n == 0 {
			return 0, err
		} else if err != nil || binary.BigEndian.Uint32(header) > maxGreeting || binary.BigEndian.Uint32(header[4:]) != 0 {
			return 0, fmt.Errorf("%s does not answer in Kafka's protocol: check the port, and tls.enabled in the profile", c.address)
		}
		c.checked, c.unread = true, header
	}
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
