package acl

import "net/netip"

// Client is who makes a request.
type Client struct {
	User string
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
	s.visitUser(c.User, r, func(e *entry) {
		if !c.matchesHost(e) {
			return
		}
		for op := Read; op < operationCount; op++ {
			if e.decides(op) && (v[op] == nil || v[op].Permission == Allow && e.Permission == Deny) {
				v[op] = &e.Binding
			}
		}
	})
}

// visitUser visits the bindings of a user and of all users that cover a resource, for any host.
func (s *Set) visitUser(user string, r Resource, visit func(*entry)) {
	if s == nil {
		return
	}
	for _, user := range [...]string{user, Wildcard} {
		s.byUser.visitCovering(key{user: user, kind: r.Type, name: r.Name}, (*key).compare, visit)
	}
}

// visitCovering visits the entries that cover k's name, in a list that is sorted by compare.
func (l list) visitCovering(k key, compare func(a, b *key) int, visit func(*entry)) {
	name := k.name
	// visitEqual visits the entries with the key k, and returns the entry before them.
	visitEqual := func() *entry {
		start := l.search(func(e *entry) bool { return compare(&e.key, &k) >= 0 })
		for e := range l.from(start) {
			if compare(&e.key, &k) != 0 {
				break
			}
			visit(e)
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

// Claims reports whether an allow binding of any principal covers a resource other than by the wildcard.
func (s *Set) Claims(r Resource) bool {
	claimed := false
	s.visitResource(r, func(e *entry) {
		claimed = claimed || e.Permission == Allow && (e.Pattern == Prefixed || e.Name != Wildcard)
	})
	return claimed
}

func (s *Set) visitResource(r Resource, visit func(*entry)) {
	if s != nil {
		s.byResource.visitCovering(key{kind: r.Type, name: r.Name}, (*key).compareResource, visit)
	}
}

// SameForNames reports whether the same bindings cover two names of a resource type.
func (s *Set) SameForNames(t ResourceType, a, b string) bool {
	same := true
	s.visitResource(Resource{t, a}, func(e *entry) { same = same && e.Covers(b) })
	s.visitResource(Resource{t, b}, func(e *entry) { same = same && e.Covers(a) })
	return same
}

// NamesUser reports whether a binding has the user as its principal.
func (s *Set) NamesUser(user string) bool {
	if s == nil {
		return false
	}
	last := s.byUser.before(s.byUser.search(func(e *entry) bool { return e.user > user }))
	return last != nil && last.user == user
}

// find returns the first binding of a resource type that applies to a client and an operation, and that accept accepts.
func (s *Set) find(c *Client, op Operation, t ResourceType, accept func(*entry) bool) *Binding {
	if s == nil {
		return nil
	}
	for _, user := range [...]string{c.User, Wildcard} {
		first := key{user: user, kind: t}
		for e := range s.byUser.from(s.byUser.search(func(e *entry) bool { return e.compare(&first) >= 0 })) {
			if e.user != user || e.kind != t {
				break
			}
			if e.decides(op) && c.matchesHost(e) && accept(e) {
				return &e.Binding
			}
		}
	}
	return nil
}

// DecideEvery decides an operation on a resource that could have any name: every deny of the type denies it, and only the wildcard allows.
func (s *Set) DecideEvery(c Client, op Operation, t ResourceType) *Binding {
	if deny := s.find(&c, op, t, func(e *entry) bool { return e.Permission == Deny }); deny != nil {
		return deny
	}
	return s.find(&c, op, t, func(e *entry) bool { return e.Pattern == Literal && e.Name == Wildcard })
}

// AllowsSome returns a binding that allows an operation on some resource of a type that no other binding denies, or nil.
func (s *Set) AllowsSome(c Client, op Operation, t ResourceType) *Binding {
	return s.find(&c, op, t, func(allow *entry) bool {
		if allow.Permission != Allow {
			return false
		}
		denied := false
		s.visitUser(c.User, Resource{t, allow.Name}, func(e *entry) {
			// The deny of one name leaves the other names with that prefix allowed.
			coversAll := e.Pattern == Prefixed || e.Name == Wildcard || allow.Pattern == Literal
			denied = denied || e.Permission == Deny && coversAll && e.decides(op) && c.matchesHost(e)
		})
		return !denied
	})
}
