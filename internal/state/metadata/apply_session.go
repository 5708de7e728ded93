package metadata

import "github.com/whippetmq/whippet/wire"

type register struct {
	revision uint64 // of the credentials that were checked
	limit    uint32 // of the client table, as the proposer is configured
	lease    Lease  // in the entry only if there is one
}

func (o *register) append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint64(dst, o.revision), o.limit)
	if o.lease != (Lease{}) {
		dst = o.lease.Append(dst)
	}
	return dst
}

func (o *register) decode(r *reader) {
	o.revision = r.U64()
	o.limit = r.U32()
	if o.limit == 0 || o.limit > MaxClientsMax {
		r.Failf("client table of %d", o.limit)
	}
	if len(r.Rest()) > 0 {
		o.lease.decode(r)
	}
}

// newRegister translates a Register, whose body is empty or a [Lease].
func (m *Machine) newRegister(cmd *Command) (operation, error) {
	o := &register{revision: cmd.Secret.Revision, limit: uint32(m.cfg.ClientsMax)}
	if len(cmd.Body) == 0 {
		return o, nil
	}
	return o, decodeBody(cmd.Body, o.lease.decode)
}

func (m *Machine) register(c *change, o *register) Result {
	evict := func(reason wire.EvictionReason) Result {
		return Result{Err: &EvictionError{Reason: reason}, Index: c.index, Timestamp: c.time, ReplyOperation: c.op}
	}
	u := c.catalog.users.get(c.user)
	if u == nil || !u.Active || u.Revision != o.revision {
		// Deleted, renamed, switched off or given another password since the credentials were checked.
		return evict(wire.EvictInvalidCredentials)
	}
	if o.lease.Token != "" && c.catalog.tokens.get(o.lease.Token) == nil {
		return evict(wire.EvictInvalidToken) // deleted since it was checked
	}
	s := m.sessions.find(c.client)
	switch {
	case s != nil && (s.User != c.user || !s.Lease.matches(o.lease.Verifier)):
		return evict(wire.EvictSessionError)
	case s != nil && s.Leased():
		m.sessions.renew(s, o.lease, c.index) // a repeated login keeps the number and the memberships
	default:
		c.quit(c.client) // memberships are the former session's
		opened := Session{Client: c.client, User: c.user, ID: c.index, Node: c.node, Lease: o.lease, HasGroups: !c.groups.IsZero()}
		for _, gone := range m.sessions.register(opened, int(o.limit)) {
			c.quit(gone.Client)
		}
	}
	res := m.finish(c, 0)
	res.Session, res.User = m.sessions.find(c.client).ID, c.user
	return res
}

type logout struct{}

func (o *logout) append(dst []byte) []byte { return dst }
func (o *logout) decode(*reader)           {}

// logout removes a session. Without an entry it was logged out before, which is what was asked for. A younger session of the same
// client id stays: this logout is an older connection's.
func (m *Machine) logout(c *change) Result {
	s := m.sessions.find(c.client)
	if s == nil {
		return m.finish(c, 0)
	}
	if refused, proceed := s.check(c.session, LogoutAtDisconnect, wire.U128{}); !proceed {
		refused.ReplyOperation = c.op
		return refused
	}
	c.endSession(c.client)
	return m.finish(c, 0)
}

// endSession removes a session and its memberships.
func (c *change) endSession(client wire.U128) {
	c.quit(client)
	c.sessions.remove(client)
}
