// Package quota holds client quotas: their entities and keys, the immutable set that the catalog stores, and the token buckets with which
// a node enforces them. It knows users only by name.
package quota

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode/utf8"
)

// The entity types, as Kafka names them.
const (
	TypeUser     = "user"
	TypeClientID = "client-id"
	TypeIP       = "ip"
)

// MaxName limits a user name or client id in an entity, in bytes.
const MaxName = 1024

// Kind says how an entity or a filter refers to one entity type.
type Kind uint8

// The kinds of a [Part].
const (
	Absent  Kind = iota
	Default      // each user, client id or address that has no entry of its own
	Named
	Any // only in a filter: Default or Named
)

// Part is the user, the client id or the address of an entity. Name is empty unless Kind is Named; a client id may be empty even then.
type Part struct {
	Kind Kind
	Name string
}

// Name returns the part for one user, client id or address.
func Name(name string) Part { return Part{Named, name} }

func (p Part) compare(q Part) int {
	return cmp.Or(cmp.Compare(p.Kind, q.Kind), strings.Compare(p.Name, q.Name))
}

// Entity is what quotas apply to: a user, a client id, both, or an IP address.
type Entity struct{ User, ClientID, IP Part }

// Set sets the part of an entity type. It refuses an unknown or repeated type, and converts an address to its canonical text.
func (e *Entity) Set(entityType string, p Part) error {
	var part *Part
	switch entityType {
	case TypeUser:
		part = &e.User
	case TypeClientID:
		part = &e.ClientID
	case TypeIP:
		part = &e.IP
	default:
		return fmt.Errorf("unknown entity type %q: use %s, %s or %s", entityType, TypeUser, TypeClientID, TypeIP)
	}
	if part.Kind != Absent {
		return fmt.Errorf("the entity type %s is given twice", entityType)
	}
	*part = p
	*e = e.Canonical()
	return nil
}

// Parts yields the entity type and the part of each type that is not absent.
func (e Entity) Parts(yield func(string, Part) bool) {
	_ = (e.User.Kind == Absent || yield(TypeUser, e.User)) && (e.ClientID.Kind == Absent || yield(TypeClientID, e.ClientID)) &&
		(e.IP.Kind == Absent || yield(TypeIP, e.IP))
}

// Canonical returns the entity with its address in the form that a [Set] stores.
func (e Entity) Canonical() Entity {
	if address, err := parseAddress(e.IP.Name); err == nil {
		e.IP.Name = addressName(address)
	}
	return e
}

func parseAddress(text string) (netip.Addr, error) { return netip.ParseAddr(strings.Trim(text, "[]")) }

func addressName(a netip.Addr) string { return a.Unmap().WithZone("").String() }

// String returns a text such as `user="alice", client-id=<default>`.
func (e Entity) String() string {
	var parts []string
	for entityType, p := range e.Parts {
		if p.Kind == Named {
			parts = append(parts, fmt.Sprintf("%s=%q", entityType, p.Name))
		} else {
			parts = append(parts, entityType+"=<default>")
		}
	}
	return strings.Join(parts, ", ")
}

// Compare orders entities by address, user and client id.
func (e Entity) Compare(other Entity) int {
	if c := e.IP.compare(other.IP); c != 0 {
		return c
	}
	if c := e.User.compare(other.User); c != 0 {
		return c
	}
	return e.ClientID.compare(other.ClientID)
}

var errCombinedAddress = errors.New("an IP address cannot be combined with a user or a client id")

func (e Entity) combinesAddress() bool {
	return e.IP.Kind != Absent && (e.User.Kind != Absent || e.ClientID.Kind != Absent)
}

// Validate returns the reason why an entity cannot have quotas.
func (e Entity) Validate() error {
	for entityType, p := range e.Parts {
		switch {
		case p.Kind > Named, p.Kind == Default && p.Name != "":
			return fmt.Errorf("the %s of a quota must be either a name or the default", entityType)
		case len(p.Name) > MaxName || !utf8.ValidString(p.Name):
			return fmt.Errorf("the %s of a quota must be UTF-8 of at most %d bytes", entityType, MaxName)
		}
	}
	switch _, err := parseAddress(e.IP.Name); {
	case e.User.Kind == Absent && e.ClientID.Kind == Absent && e.IP.Kind == Absent:
		return errors.New("a quota needs a user, a client id or an IP address")
	case e.combinesAddress():
		return errCombinedAddress
	case e.User == Name(""):
		return errors.New("the user name of a quota is empty")
	case e.IP.Kind == Named && err != nil:
		return fmt.Errorf("%q is not an IP address", e.IP.Name)
	}
	for _, p := range [...]Part{e.User, e.ClientID, e.IP} {
		if p.Kind == Absent && p.Name != "" {
			return fmt.Errorf("the name %q has no entity type", p.Name)
		}
	}
	return nil
}

// Filter selects entities. The zero value selects all.
type Filter struct {
	// Entity has the parts that an entity must have. They may be of the kind [Any].
	Entity
	// Strict excludes entities that have further parts.
	Strict bool
}

// Validate returns an error for a filter that no entity can match.
func (f Filter) Validate() error {
	if f.combinesAddress() {
		return errCombinedAddress
	}
	return nil
}

// Matches reports whether the filter selects an entity. Both must be canonical.
func (f Filter) Matches(e Entity) bool {
	matches := func(want, have Part) bool {
		return want == have || want.Kind == Absent && !f.Strict || want.Kind == Any && have.Kind != Absent
	}
	return matches(f.User, e.User) && matches(f.ClientID, e.ClientID) && matches(f.IP, e.IP)
}
