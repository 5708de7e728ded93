package acl

import (
	"iter"
	"net/netip"
)

// Client is who makes a request.
type Client struct {
	User   string
	Groups Groups
	// Address is zero if it is unknown. Only bindings for all hosts then allow, and the denies of every host apply.
	Address netip.Addr
	// AnyHost ignores Address and asks whether some host could be allowed: the allows of every host apply, and only denies for all hosts.
	AnyHost bool
}

func (c *Client) matchesHost(e *entry) bool {
	switch {
	case e.Host == Wildcard:
		return true
	case !e.hosts.IsValid():
		return false
	case c.AnyHost:
		return e.Permission == Allow
	case !c.Address.IsValid():
		return e.Permission == Deny
	}
	return e.hosts.Contains(plainAddress(c.Address))
}

// verdicts holds the deciding binding of each operation.
type verdicts [operationCount]*Binding

// Decide returns a binding that denies an operation, or else one that allows it, or else nil. The caller must not change it.
func (s *Set) Decide(c Client, op Operation, r Resource) *Binding {
	var v verdicts
	s.decideAll(&c, r, &v)
	return v[op]
}

func (s *Set) decideAll(c *Client, r Resource, v *verdicts) {
	consider := func(e *entry) {
		if !c.matchesHost(e) {
			return
		}
		for op := Read; op < operationCount; op++ {
			if e.decides(op) && (v[op] == nil || v[op].Permission == Allow && e.Permission == Deny) {
				v[op] = &e.Binding
			}
		}
	}
	if !r.Unnamed {
		s.visitClient(c, r, consider)
		return
	}
	for e := range s.ofClient(c, r.Type) {
		if e.Permission == Deny || e.isWildcard() {
			consider(e)
		}
	}
}

func (e *entry) isWildcard() bool { return e.Pattern == Literal && e.Name == Wildcard }

// visitClient is visitUser, and also visits the bindings of the client's groups.
func (s *Set) visitClient(c *Client, r Resource, visit func(*entry)) {
	s.visitUser(c.User, r, visit)
	if s == nil || c.Groups.IsZero() {
		return
	}
	s.ofGroups(c.Groups).visitCovering(key{kind: r.Type, name: r.Name}, (*key).compareResource, func(e *entry) bool {
		visit(e)
		return true
	})
}

// visitUser visits the bindings of a user and of all users that cover a resource, for any host.
func (s *Set) visitUser(user string, r Resource, visit func(*entry)) {
	if s == nil {
		return
	}
	for _, user := range [...]string{user, Wildcard} {
		s.byUser.visitCovering(key{user: user, kind: r.Type, name: r.Name}, (*key).compare, func(e *entry) bool {
			visit(e)
			return true
		})
	}
}

// visitCovering visits the entries that cover k's name, in a list that is sorted by compare. If visit returns false, the
// other entries with that pattern are skipped: there may be one for every user.
func (l list) visitCovering(k key, compare func(*key, key) int, visit func(*entry) bool) {
	name := k.name
	// visitEqual visits the entries with the key k, and returns the entry before them.
	visitEqual := func() *entry {
		start := l.search(func(e *entry) bool { return compare(&e.key, k) >= 0 })
		for e := range l.from(start) {
			if compare(&e.key, k) != 0 || !visit(e) {
				break
			}
		}
		return l.before(start)
	}
	k.pattern = Literal
	visitEqual()
	if name != Wildcard {
		k.name = Wildcard
		visitEqual()
	}
	// A shorter prefix of the name sorts before k, so it is also a prefix of the entry that precedes k. Each search therefore continues
	// with what the name and that entry have in common.
	k.pattern, k.name = Prefixed, name
	for k.name != "" {
		previous := visitEqual()
		if previous == nil || previous.kind != k.kind || previous.pattern != Prefixed {
			return
		}
		shared := 0
		for shared < min(len(k.name)-1, len(previous.name)) && k.name[shared] == previous.name[shared] {
			shared++
		}
		k.name = name[:shared]
	}
}

// AllowsByName reports whether a binding allows an operation on a resource other than by the wildcard. It ignores denies.
func (s *Set) AllowsByName(c Client, op Operation, r Resource) (allowed bool) {
	s.visitClient(&c, r, func(e *entry) {
		allowed = allowed || e.Permission == Allow && !e.isWildcard() && e.decides(op) && c.matchesHost(e)
	})
	return allowed
}

// Claims reports whether an allow binding of any principal covers a group or a transactional id other than by the wildcard.
func (s *Set) Claims(r Resource) bool {
	if r.Unnamed || r.Type != Group && r.Type != TransactionalID {
		return false
	}
	claimed := false
	s.visitResource(r, func(e *entry) bool {
		claimed = claimed || e.Permission == Allow && !e.isWildcard()
		return !claimed && !e.isWildcard()
	})
	return claimed
}

func (s *Set) visitResource(r Resource, visit func(*entry) bool) {
	if s != nil {
		s.byResource.visitCovering(key{kind: r.Type, name: r.Name}, (*key).compareResource, visit)
	}
}

// SameForNames reports whether the same bindings cover two names of a resource type.
func (s *Set) SameForNames(t ResourceType, a, b string) bool {
	same := true
	for _, name := range [...]string{a, b} {
		s.visitResource(Resource{Type: t, Name: name}, func(e *entry) bool {
			same = same && e.Covers(a) && e.Covers(b)
			return false
		})
	}
	return same
}

// DeniesOnly reports whether a deny binding of any principal covers a name of a resource type, but not another name.
func (s *Set) DeniesOnly(t ResourceType, name, other string) bool {
	found := false
	s.visitResource(Resource{Type: t, Name: name}, func(e *entry) bool {
		if e.Covers(other) {
			return false
		}
		found = found || e.Permission == Deny
		return !found
	})
	return found
}

// KeepsDenies reports whether each deny binding that covers a name has a counterpart that covers another name, for at least the same users,
// hosts and operations. That of a group's deny names the same group, or all users.
func (s *Set) KeepsDenies(t ResourceType, name, other string) bool {
	return s.keepsDenies(t, name, other, func(deny, e *entry) bool { return e.user == Wildcard || e.Principal == deny.Principal })
}

// KeepsUserDenies is KeepsDenies as releases without groups decide it: all principals that are not users count as one.
func (s *Set) KeepsUserDenies(t ResourceType, name, other string) bool {
	return s.keepsDenies(t, name, other, func(_, _ *entry) bool { return true })
}

func (s *Set) keepsDenies(t ResourceType, name, other string, includesPrincipal func(deny, e *entry) bool) bool {
	kept := true
	s.visitResource(Resource{Type: t, Name: name}, func(deny *entry) bool {
		if !kept || deny.Covers(other) {
			return false
		}
		if deny.Permission == Deny {
			kept = false
			s.visitUser(deny.user, Resource{Type: t, Name: other}, func(e *entry) {
				kept = kept || e.Permission == Deny && e.decides(deny.Operation) && e.includesHosts(deny) && includesPrincipal(deny, e)
			})
		}
		return kept
	})
	return kept
}

func (e *entry) includesHosts(other *entry) bool {
	return e.Host == Wildcard || e.Host == other.Host || e.hosts.Contains(other.hosts.Addr()) && e.hosts.Bits() <= other.hosts.Bits()
}

// ofClient iterates over the bindings of a user, of all users and of the user's groups that have a resource type.
func (s *Set) ofClient(c *Client, t ResourceType) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		if s == nil {
			return
		}
		for _, user := range [...]string{c.User, Wildcard} {
			first := key{user: user, kind: t}
			for e := range s.byUser.from(s.byUser.search(func(e *entry) bool { return e.compare(first) >= 0 })) {
				if e.user != user || e.kind != t {
					break
				}
				if !yield(e) {
					return
				}
			}
		}
		if c.Groups.IsZero() {
			return
		}
		index := s.ofGroups(c.Groups)
		for e := range index.from(index.search(func(e *entry) bool { return e.kind >= t })) {
			if e.kind != t || !yield(e) {
				return
			}
		}
	}
}

// Allows iterates over the allow bindings of a resource type that name a client's user, all users or one of its groups, for any host.
func (s *Set) Allows(c Client, t ResourceType) iter.Seq[Binding] {
	return func(yield func(Binding) bool) {
		for e := range s.ofClient(&c, t) {
			if e.Permission == Allow && !yield(e.Binding) {
				return
			}
		}
	}
}

// AllowsSome returns a binding that allows an operation on some resource of a type that no other binding denies, or nil.
func (s *Set) AllowsSome(c Client, op Operation, t ResourceType) *Binding {
	applies := func(e *entry, p Permission) bool { return e.Permission == p && e.decides(op) && c.matchesHost(e) }
	for allow := range s.ofClient(&c, t) {
		if !applies(allow, Allow) {
			continue
		}
		denied := false
		s.visitClient(&c, Resource{Type: t, Name: allow.Name}, func(e *entry) {
			// The deny of one name leaves the other names with that prefix allowed.
			coversAll := e.isWildcard() || !allow.isWildcard() && (e.Pattern == Prefixed || allow.Pattern == Literal)
			denied = denied || coversAll && applies(e, Deny)
		})
		if !denied {
			return &allow.Binding
		}
	}
	return nil
}
