package gateway

import (
	"log/slog"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/wire"
)

// supported reports whether a protocol version is served. The table has exact numbers, because Iggy changes layouts in patch versions.
func supported(v wire.Version) bool {
	return v == wire.CurrentVersion || v == v012.Version0 || v == v012.Version2 || v == v012.Version3
}

// supportedVersions lists the same versions for people.
const supportedVersions = "0.11.0, 0.12.0, 0.12.2, 0.12.3"

// is012 reports whether a supported version is of generation 0.12.
func is012(v wire.Version) bool { return v >= v012.Version0 }

// nearestRange returns the range of versions to offer to a client. An eviction can only name one, so it is that of the nearest generation.
func nearestRange(client wire.Version) (lowest, highest wire.Version) {
	switch {
	case client < v012.Version0:
		return wire.CurrentVersion, wire.CurrentVersion
	case client > v012.Version0 && client < v012.Version2: // a range must not include the version that it refuses
		return v012.Version2, v012.Version3
	}
	return v012.Version0, v012.Version3
}

// maxLoggedVersions bounds refusedVersions, which clients can fill without credentials.
const maxLoggedVersions = 32

// refusedVersions logs each unsupported protocol version once.
type refusedVersions struct {
	mu     sync.Mutex
	logged []wire.Version
}

func (r *refusedVersions) log(logger *slog.Logger, client wire.ClientVersion) {
	r.mu.Lock()
	first := len(r.logged) < maxLoggedVersions && !slices.Contains(r.logged, client.Protocol)
	if first {
		r.logged = append(r.logged, client.Protocol)
	}
	r.mu.Unlock()
	if first && logger != nil {
		logger.Warn("client refused: unsupported protocol version", "version", client.Protocol.String(), "supported", supportedVersions,
			"sdk", client.SDKName, "sdk_version", client.SDKVersion)
	}
}

// openSession serves a login or a bind, and on success fixes the protocol version of the connection.
func (c *conn) openSession(h *Header, body []byte, r *Reply) error {
	var client wire.ClientVersion
	malformed := client.Decode(body) != nil
	switch {
	case h.Operation != wire.OpRegister && c.client.Bound() && !is012(c.version):
		return c.refuseBind()
	case c.switched && is012(client.Protocol): // its login and bind take credentials of their own
		return evict(wire.EvictIncompatibleProtocol)
	case !malformed && !supported(client.Protocol): // before the stamp, which only protocol 0.11 derives from the body
		c.f.refused.log(c.f.Logger, client)
		r.version = client.Protocol
		return evict(wire.EvictIncompatibleProtocol)
	case h.Operation != wire.OpRegister && (malformed || !is012(client.Protocol)):
		return c.refuseBind()
	case (malformed || !is012(client.Protocol)) && h.VerifyBody(body) != nil:
		return status(wire.ErrInvalidFormat)
	case malformed:
		return evict(wire.EvictMalformedLogin)
	case c.client.Bound() && client.Protocol != c.version: // requests of the old version may still be in flight
		return evict(wire.EvictIncompatibleProtocol)
	}
	r.version = client.Protocol
	var err error
	switch {
	case !is012(client.Protocol):
		err = c.login(body, r, func(pw *wire.LoginRegister, token *wire.LoginRegisterWithPat) (*wire.LoginReply, error) {
			return c.client.Login(h.Client, pw, token)
		})
	case h.Operation == wire.OpRegister:
		err = c.login012(h, body, r)
	default:
		err = c.bind012(h, body, r)
	}
	if err != nil {
		return err
	}
	c.version = client.Protocol
	if !is012(c.version) {
		return nil
	}
	c.identify(client)
	floor := c.client.Routes.Floor() // a new session has no routes, so it counts as told
	if h.Operation != wire.OpRegister {
		r.tellFloor(floor)
	}
	return nil
}

// refuseBind answers a bind that is not of protocol 0.12 as protocol 0.11 answers any unknown command.
func (c *conn) refuseBind() error {
	if !c.client.Bound() {
		return status(wire.ErrUnauthenticated)
	}
	return c.invalid(wire.ErrInvalidCommand)
}
