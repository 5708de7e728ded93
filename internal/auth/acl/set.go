package acl

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strings"
)

// Set is an immutable set of bindings, safe for concurrent use. The empty set is nil, and all methods accept it.
type Set struct {
	byResource list
	byUser     list
	byGroups   groupIndexes
	count      int
	// identity lets a [Cache] recognize the set without keeping it alive.
	identity *byte
}

// entry is a binding with its parsed principal and host.
type entry struct {
	key
	hosts netip.Prefix
	Binding
}

// key is the part of a binding that a decision searches for.
type key struct {
	user    string // empty for a principal that is not a user
	kind    ResourceType
	pattern PatternType
	name    string
}

func newEntry(b Binding) *entry {
	e := &entry{key: key{kind: b.Type, pattern: b.Pattern, name: b.Name}, hosts: parseHost(b.Host), Binding: b}
	if user, ok := strings.CutPrefix(b.Principal, UserPrefix); ok {
		e.user = user
	}
	return e
}

func (k *key) compareResource(o key) int {
	if k.kind != o.kind {
		return int(k.kind) - int(o.kind)
	}
	if k.pattern != o.pattern {
		return int(k.pattern) - int(o.pattern)
	}
	return strings.Compare(k.name, o.name)
}

func (k *key) compare(o key) int {
	if order := strings.Compare(k.user, o.user); order != 0 {
		return order
	}
	return k.compareResource(o)
}

func compareByResource(a, b *entry) int {
	if order := a.compareResource(b.key); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		int(a.Operation)-int(b.Operation), int(a.Permission)-int(b.Permission))
}

func compareByUser(a, b *entry) int {
	if order := strings.Compare(a.user, b.user); order != 0 {
		return order
	}
	return compareByResource(a, b)
}

// Len returns the number of bindings.
func (s *Set) Len() int {
	if s == nil {
		return 0
	}
	return s.count
}

// All iterates over the bindings in order of resource type, pattern type, name, principal, host, operation and permission.
func (s *Set) All() iter.Seq[Binding] { return s.Filter(Filter{}) }

// Filter iterates over the bindings that a filter selects, in the order of [Set.All].
func (s *Set) Filter(f Filter) iter.Seq[Binding] {
	return func(yield func(Binding) bool) {
		for e := range s.selected(f) {
			if !yield(e.Binding) {
				return
			}
		}
	}
}

// ExaminesMoreThan reports whether applying filters means examining more than limit bindings. It takes at most that many steps.
func (s *Set) ExaminesMoreThan(limit int, filters []Filter) bool {
	for _, f := range filters {
		for range s.candidates(f) {
			if limit--; limit < 0 {
				return true
			}
		}
	}
	return false
}

func (s *Set) selected(f Filter) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for e := range s.candidates(f) {
			if f.Matches(e.Binding) && !yield(e) {
				return
			}
		}
	}
}

// candidates iterates over the part of an index that has all bindings that a filter selects.
func (s *Set) candidates(f Filter) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		if s == nil {
			return
		}
		// compare is 0 for the candidates, which are adjacent.
		index, compare := s.byResource, func(*entry) int { return 0 }
		switch user, isUser := strings.CutPrefix(f.Principal, UserPrefix); {
		case f.Type > AnyResource && f.Pattern > Match && f.Name != "":
			compare = func(e *entry) int {
				order := e.compareResource(key{kind: f.Type, pattern: f.Pattern, name: f.Name})
				if f.Principal == "" {
					return order
				}
				return cmp.Or(order, strings.Compare(e.Principal, f.Principal))
			}
		case isUser:
			index, compare = s.byUser, func(e *entry) int { return strings.Compare(e.user, user) }
		}
		for e := range index.from(index.search(func(e *entry) bool { return compare(e) >= 0 })) {
			if compare(e) != 0 || !yield(e) {
				return
			}
		}
	}
}

// Contains reports whether the set has a binding, whatever its origin.
func (s *Set) Contains(b Binding) bool { return s.contains(newEntry(b)) }

func (s *Set) contains(wanted *entry) bool { return s.find(wanted) != nil }

// OriginOf returns the origin with which the set has a binding, or 0 if it lacks it.
func (s *Set) OriginOf(b Binding) uint64 {
	if e := s.find(newEntry(b)); e != nil {
		return e.Origin
	}
	return 0
}

func (s *Set) find(wanted *entry) *entry {
	if s == nil {
		return nil
	}
	last := s.byResource.before(s.byResource.search(func(e *entry) bool { return compareByResource(e, wanted) > 0 }))
	if last == nil || compareByResource(last, wanted) != 0 {
		return nil
	}
	return last
}

// With returns the set plus valid bindings, or s itself if it has them all. A binding that exists keeps its origin.
func (s *Set) With(bindings ...Binding) *Set {
	var added []*entry
	for _, b := range bindings {
		if e := newEntry(b); !s.contains(e) {
			added = append(added, e)
		}
	}
	if len(added) == 0 {
		return s
	}
	slices.SortStableFunc(added, compareByResource)
	added = slices.CompactFunc(added, func(a, b *entry) bool { return compareByResource(a, b) == 0 })
	if s == nil {
		s = new(Set)
	}
	return newSet(s.byResource.with(added, compareByResource), s.byUser.with(added, compareByUser), s.count+len(added))
}

func newSet(byResource, byUser list, count int) *Set {
	return &Set{byResource: byResource, byUser: byUser, count: count, identity: new(byte)}
}

// Without returns the set minus the bindings that any filter selects, and those bindings for each filter. A binding that several filters
// select is listed for each, as in Kafka.
func (s *Set) Without(filters ...Filter) (*Set, [][]Binding) {
	selected := make([][]Binding, len(filters))
	var removed []*entry
	seen := map[*entry]bool{}
	for i, f := range filters {
		for e := range s.selected(f) {
			selected[i] = append(selected[i], e.Binding)
			if !seen[e] {
				seen[e], removed = true, append(removed, e)
			}
		}
	}
	switch len(removed) {
	case 0:
		return s, selected
	case s.count:
		return nil, selected
	}
	byResource, byUser := s.byResource.without(removed, compareByResource), s.byUser.without(removed, compareByUser)
	return newSet(byResource, byUser, s.count-len(removed)), selected
}
