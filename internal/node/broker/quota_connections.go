package broker

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// connectionDelay is how long a new connection waits for [quota.ConnectionCreationRate] before it is refused.
const connectionDelay = time.Second

// connectionCounts counts open connections. It does so without quotas too, so that a new limit includes the existing ones.
type connectionCounts struct {
	refusals *loglimit.Limit

	mu        sync.Mutex
	byAddress map[netip.Addr]int
	byUser    map[metadata.Actor]int
}

// countedConnection is where a connection is counted. It is guarded by connectionCounts.mu.
type countedConnection struct {
	address netip.Addr                     // invalid = nowhere
	user    atomic.Pointer[metadata.Actor] // nil = nowhere; it may be read without the lock
	closed  bool
}

func (n *connectionCounts) init() {
	n.refusals, n.byAddress, n.byUser = loglimit.New(20, time.Minute), map[netip.Addr]int{}, map[metadata.Actor]int{}
}

func decrement[K comparable](counts map[K]int, key K) {
	if counts[key]--; counts[key] == 0 {
		delete(counts, key)
	}
}

// AdmitAddress applies the quotas of the client's address to a new connection, and may wait. Its gateway calls it once, off the accept
// loop, and closes the connection after an error, which is a [*QuotaError].
func (c *Conn) AdmitAddress() error {
	address, quotas := c.peer.Address.Addr().Unmap().WithZone(""), c.b.cfg.Metadata.Catalog().Quotas()
	if !address.IsValid() {
		return nil
	}
	var limit float64
	if quotas != nil {
		limits := quotas.ForAddress(address)
		if rate := limits[quota.ConnectionCreationRate].Value; rate != 0 &&
			!c.b.quotas.limiter.Address(address).Await(c.ctx, quota.ConnectionCreationRate, 1, connectionDelay, nil) {
			return c.refuseConnection(diagnosis.ConnectionLimit{Address: address, Quota: quota.ConnectionCreationRate}, rate)
		}
		limit = limits[quota.ConnectionsMax].Value
	}
	if !c.b.quotas.connections.addAddress(&c.quotas.counted, address, limit) {
		return c.refuseConnection(diagnosis.ConnectionLimit{Address: address, Quota: quota.ConnectionsMax}, limit)
	}
	return nil
}

// AdmitUser counts the connection for a user, in place of an earlier one. The error is a [*QuotaError]. Any goroutine may call it.
func (c *Conn) AdmitUser(who Identity) error {
	cat, counts, user := c.b.cfg.Metadata.Catalog(), &c.b.quotas.connections, metadata.Actor{User: who.User, CreatedAt: who.Created}
	if counted := c.quotas.counted.user.Load(); counted != nil && *counted == user {
		return nil
	}
	var limit float64
	if u := who.user(cat); u != nil && u.ID != metadata.RootUser && cat.Quotas().Has(quota.ConnectionsMax) {
		limit = cat.Quotas().ForClient(u.Name, "")[quota.ConnectionsMax].Value
	}
	if !counts.addUser(&c.quotas.counted, user, limit) {
		name := c.b.userName(who.User)
		return c.refuseConnection(diagnosis.ConnectionLimit{User: name, Quota: quota.ConnectionsMax}, limit, "user", name)
	}
	return nil
}

// AdmitAddress is [Conn.AdmitAddress].
func (k *KafkaConn) AdmitAddress() error { return k.c.AdmitAddress() }

// AdmitUser is [Conn.AdmitUser] for the user who has logged in, if any.
func (k *KafkaConn) AdmitUser() error {
	if bound := k.c.bound.Load(); bound != nil {
		return k.c.AdmitUser(bound.login)
	}
	return nil
}

func (c *Conn) refuseConnection(by diagnosis.ConnectionLimit, limit float64, attrs ...any) error {
	c.b.ObserveRefusal(by)
	c.b.quotas.connections.refusals.Log(c.b.cfg.Logger.Warn, "connection refused: quota exceeded",
		append(attrs, "address", c.peer.Address.String(), "quota", by.Quota.String(), "limit", limit)...)
	return &QuotaError{Key: by.Quota}
}

// addAddress returns false if a limit other than 0 has been reached.
func (n *connectionCounts) addAddress(c *countedConnection, address netip.Addr, limit float64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if limit != 0 && float64(n.byAddress[address]) >= limit {
		return false
	}
	if !c.closed {
		c.address = address
		n.byAddress[address]++
	}
	return true
}

// addUser returns false if a limit other than 0 has been reached.
func (n *connectionCounts) addUser(c *countedConnection, user metadata.Actor, limit float64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := c.user.Load()
	switch {
	case c.closed, old != nil && *old == user:
		return true
	case limit != 0 && float64(n.byUser[user]) >= limit:
		return false
	case old != nil:
		decrement(n.byUser, *old)
	}
	n.byUser[user]++
	c.user.Store(new(user))
	return true
}

// move passes the counts of a connection to one that has none.
func (n *connectionCounts) move(from, to *countedConnection) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to.address, from.address = from.address, netip.Addr{}
	to.user.Store(from.user.Swap(nil))
}

// remove may be called more than once.
func (n *connectionCounts) remove(c *countedConnection) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.address.IsValid() {
		decrement(n.byAddress, c.address)
	}
	if user := c.user.Swap(nil); user != nil {
		decrement(n.byUser, *user)
	}
	c.address, c.closed = netip.Addr{}, true
}
