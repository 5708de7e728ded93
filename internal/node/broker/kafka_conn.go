package broker

import (
	"net/netip"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// KafkaConn is the connection of a Kafka client. It is sessionless: it takes no row of the session table. After the login its methods may
// be called from any goroutine.
type KafkaConn struct {
	c      *Conn
	synced bool // when the login began: see [Conn.AfterFirstSync]
	proven bool // the login has checked a credential
}

// ConnectKafka registers a connection, which its gateway has to close.
func (b *Broker) ConnectKafka(address netip.AddrPort) *KafkaConn {
	return &KafkaConn{c: b.Connect(Peer{Transport: wire.TransportKafka, Address: address})}
}

// SetListener names the listener that accepted the connection, for the records of its login. It is called before that.
func (k *KafkaConn) SetListener(name string) { k.c.auth.listener = name }

// Close ends the connection and its waits.
func (k *KafkaConn) Close() { k.c.Close() }

// A new cluster raises its version about a second after it has a leader. A Kafka login cannot answer "try again", and clients take a closed
// connection for a wrong configuration, so the login waits.
const (
	kafkaVersionWait  = 5 * time.Second
	kafkaVersionPause = 20 * time.Millisecond
)

// awaitVersion fails if the cluster does not form in time, or some of its nodes run a release without Kafka support.
func (k *KafkaConn) awaitVersion() error {
	ready := func(cat *metadata.Catalog) bool { return cat.Bootstrapped() && cat.Supports(metadata.KafkaTopics) }
	for end := time.Now().Add(kafkaVersionWait); !ready(k.c.b.cfg.Metadata.Catalog()); {
		if time.Now().After(end) || !clock.Sleep(k.c.auth.ctx, kafkaVersionPause) {
			return wire.ErrTransientNotAccepted
		}
	}
	return nil
}

// Access is the catalog and the user's permissions as one request sees them. It is for one goroutine.
type Access struct {
	// Catalog is replaced by a newer one when the request changes it, or before a permission is denied.
	Catalog *metadata.Catalog

	c       *Conn
	login   Identity
	user    uint32 // NoUser once the login has ended
	synced  bool
	current bool                        // the sync has succeeded
	denied  map[coordinator.Denial]bool // the denials that the request has recorded
}

// Access starts a request. It fails with [wire.ErrUnauthenticated] if the user or the access token of the login no longer exists.
func (k *KafkaConn) Access() (*Access, error) {
	bound := k.c.bound.Load()
	if bound == nil {
		return nil, wire.ErrUnauthenticated
	}
	a := &Access{c: k.c, login: bound.login}
	if a.Refresh(); a.user == metadata.NoUser {
		return nil, wire.ErrUnauthenticated
	}
	return a, nil
}

// Refresh switches to the current catalog.
func (a *Access) Refresh() {
	a.Catalog, a.user = a.c.b.cfg.Metadata.Catalog(), metadata.NoUser
	if user := a.login.user(a.Catalog); user != nil && user.Active && !a.login.revoked(a.Catalog) {
		a.user = user.ID
	}
}

// User returns the id of the user who has logged in, or [metadata.NoUser].
func (k *KafkaConn) User() uint32 {
	if bound := k.c.bound.Load(); bound != nil {
		return bound.user
	}
	return metadata.NoUser
}
