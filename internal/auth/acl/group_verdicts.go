package acl

import (
	"slices"
	"strings"
)

// GroupVerdicts is what the bindings say about one operation on one resource, for a client at some host.
// It serves the decisions that are made without a token. A Permission of 0 means that the bindings are silent.
type GroupVerdicts struct {
	AllUsers Permission
	groups   map[string]Permission
	users    map[string]Permission
}

// DecideForGroups takes time in proportion to the bindings that cover the resource.
func (s *Set) DecideForGroups(op Operation, r Resource) GroupVerdicts {
	v := GroupVerdicts{groups: map[string]Permission{}, users: map[string]Permission{}}
	anyHost := Client{AnyHost: true}
	s.visitResource(r, func(e *entry) bool {
		name, isGroup := strings.CutPrefix(e.Principal, GroupPrefix)
		switch {
		case !e.decides(op) || !anyHost.matchesHost(e):
		case e.user == Wildcard:
			v.AllUsers = stricter(v.AllUsers, e.Permission)
		case e.user != "":
			v.users[e.user] = stricter(v.users[e.user], e.Permission)
		case isGroup && name != Wildcard:
			v.groups[name] = stricter(v.groups[name], e.Permission)
		}
		return true
	})
	return v
}

// Of returns the verdict for a member of just one group.
func (v GroupVerdicts) Of(group string) Permission { return stricter(v.AllUsers, v.groups[group]) }

// With returns the groups that have this verdict and a binding that gives it, in order.
func (v GroupVerdicts) With(p Permission) []string { return v.namesWith(v.groups, p) }

// UsersWith is With for users, whether they exist or not.
func (v GroupVerdicts) UsersWith(p Permission) []string { return v.namesWith(v.users, p) }

func (v GroupVerdicts) namesWith(verdicts map[string]Permission, p Permission) (names []string) {
	for name, own := range verdicts {
		if own == p && stricter(v.AllUsers, own) == p {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func stricter(a, b Permission) Permission {
	if a == Deny || b == 0 {
		return a
	}
	return b
}
