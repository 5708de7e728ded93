package acl

import (
	"slices"
	"strings"
)

// GroupVerdicts is what the bindings of groups and of all users say about one operation on one resource, for a client at some host.
// It serves the decisions that are made without a token. A Permission of 0 means that the bindings are silent.
type GroupVerdicts struct {
	AllUsers Permission
	groups   map[string]Permission
}

// DecideForGroups takes time in proportion to the bindings that cover the resource.
func (s *Set) DecideForGroups(op Operation, r Resource) GroupVerdicts {
	v := GroupVerdicts{groups: map[string]Permission{}}
	anyHost := Client{AnyHost: true}
	s.visitResource(r, func(e *entry) bool {
		name, isGroup := strings.CutPrefix(e.Principal, GroupPrefix)
		switch {
		case !e.decides(op) || !anyHost.matchesHost(e):
		case e.user == Wildcard:
			v.AllUsers = stricter(v.AllUsers, e.Permission)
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
func (v GroupVerdicts) With(p Permission) (groups []string) {
	for name, own := range v.groups {
		if own == p && v.Of(name) == p {
			groups = append(groups, name)
		}
	}
	slices.Sort(groups)
	return groups
}

func stricter(a, b Permission) Permission {
	if a == Deny || b == 0 {
		return a
	}
	return b
}
