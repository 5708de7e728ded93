package quota

import (
	"maps"
	"net/netip"
	"slices"
)

// MaxEntries is the number of entities that can have quotas.
const MaxEntries = 100_000

// Set is an immutable set of entries. The empty set is nil.
type Set struct {
	entries []*Entry // in the order of Entity.Compare
	keys    [KeyCount]bool
}

// Len returns the number of entries.
func (s *Set) Len() int {
	if s == nil {
		return 0
	}
	return len(s.entries)
}

// Has reports whether any entry sets a key.
func (s *Set) Has(k Key) bool { return s != nil && s.keys[k] }

// All yields the entries in the order of their entities.
func (s *Set) All(yield func(Entry) bool) {
	for i := range s.Len() {
		if !yield(*s.entries[i]) {
			return
		}
	}
}

// Changes returns the changes that build the set.
func (s *Set) Changes() (changes []Change) {
	for e := range s.All {
		changes = append(changes, e.Changes()...)
	}
	return changes
}

// Filter returns the entries that a filter selects, in the order of their entities.
func (s *Set) Filter(f Filter) (entries []Entry) {
	f.Entity = f.Canonical()
	for e := range s.All {
		if f.Matches(e.Entity) {
			entries = append(entries, e)
		}
	}
	return entries
}

// Values returns the quotas that are set for exactly this entity, which must be canonical.
func (s *Set) Values(e Entity) Values {
	if s != nil {
		if i, found := search(s.entries, e); found {
			return s.entries[i].Values
		}
	}
	return Values{}
}

func search(entries []*Entry, e Entity) (int, bool) {
	return slices.BinarySearchFunc(entries, e, func(have *Entry, want Entity) int { return have.Entity.Compare(want) })
}

// With returns the set after valid changes, which are applied in order. The caller enforces [MaxEntries].
func (s *Set) With(changes []Change) *Set {
	changed := map[Entity]*Entry{}
	for _, c := range changes {
		entity := c.Entity.Canonical()
		if changed[entity] == nil {
			changed[entity] = &Entry{entity, s.Values(entity)}
		}
		if c.Remove {
			c.Value = 0
		}
		changed[entity].Values[c.Key] = c.Value
	}
	var rest []*Entry
	if s != nil {
		rest = s.entries
	}
	next := &Set{entries: make([]*Entry, 0, len(rest)+len(changed))}
	for _, entity := range slices.SortedFunc(maps.Keys(changed), Entity.Compare) {
		i, found := search(rest, entity)
		next.entries, rest = append(next.entries, rest[:i]...), rest[i:]
		if found {
			rest = rest[1:]
		}
		if e := changed[entity]; e.Values != (Values{}) {
			next.entries = append(next.entries, e)
		}
	}
	if next.entries = append(next.entries, rest...); len(next.entries) == 0 {
		return nil
	}
	for _, e := range next.entries {
		for k := range e.Values.All {
			next.keys[k] = true
		}
	}
	return next
}

// Limit is the quota that applies to a client for one key.
type Limit struct {
	// Value is 0 if no quota applies.
	Value float64
	// Owner is the entity of the deciding entry, with the client's names in place of defaults. Clients with one owner share the quota.
	Owner Entity
}

// precedence lists the kinds of user and client id, from the most specific entry to the least.
var precedence = [...][2]Kind{
	{Named, Named}, {Named, Default}, {Named, Absent}, {Default, Named}, {Default, Default}, {Default, Absent},
	{Absent, Named}, {Absent, Default},
}

// ForClient returns the limits of a user's client. For each key, the most specific entry that sets it wins.
func (s *Set) ForClient(user, clientID string) (limits [KeyCount]Limit) {
	for _, kinds := range precedence {
		var entity, owner Entity
		entity.User, owner.User = resolvePart(kinds[0], user)
		entity.ClientID, owner.ClientID = resolvePart(kinds[1], clientID)
		s.fillLimits(&limits, entity, owner)
	}
	return limits
}

// ForAddress returns the limits of an address.
func (s *Set) ForAddress(address netip.Addr) (limits [KeyCount]Limit) {
	own := Entity{IP: Name(addressName(address))}
	s.fillLimits(&limits, own, own)
	s.fillLimits(&limits, Entity{IP: Part{Kind: Default}}, own)
	return limits
}

// resolvePart returns the part that an entry of a kind has for a name, and the part of its owner.
func resolvePart(kind Kind, name string) (entry, owner Part) {
	switch kind {
	case Named:
		return Name(name), Name(name)
	case Default:
		return Part{Kind: Default}, Name(name)
	}
	return Part{}, Part{}
}

// fillLimits takes from an entity's entry the limits that are not set yet.
func (s *Set) fillLimits(limits *[KeyCount]Limit, entity, owner Entity) {
	for k, value := range s.Values(entity).All {
		if limits[k].Value == 0 {
			limits[k] = Limit{value, owner}
		}
	}
}
