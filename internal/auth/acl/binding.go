// Package acl holds Kafka's access control lists: bindings, filters, and an immutable set that finds the binding that decides a request.
// It knows nothing of users or permissions, which package metadata combines with its answer.
package acl

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode/utf8"
)

const (
	// Wildcard is the literal name, the host and the user name that match everything.
	Wildcard = "*"
	// ClusterName is the name of the only resource of type [Cluster].
	ClusterName = "kafka-cluster"
	// UserPrefix precedes a user's name in a principal.
	UserPrefix = "User:"
	// GroupPrefix precedes the name of one of a client's [Groups]. Group:* and principals of other types are stored and never match.
	GroupPrefix = "Group:"
	// MaxBindings is the number of bindings that a cluster can store.
	MaxBindings = 100_000
	// MaxText limits a binding's name, principal and host, in bytes.
	MaxText = 1024
)

// Resource is what a request acts on.
type Resource struct {
	Type ResourceType
	Name string
	// Unnamed stands for a resource that could have any name: every deny of its type denies it, and only the wildcard allows it.
	Unnamed bool
}

func (r Resource) String() string { return r.Type.String() + ":" + r.Name }

// Binding is one ACL.
type Binding struct {
	Type       ResourceType
	Pattern    PatternType
	Name       string
	Principal  string // "User:name", "User:*" or "Group:name"
	Host       string // "*", an address or a CIDR range; anything else never matches
	Operation  Operation
	Permission Permission
	// Origin is 0, the mirror that copied the binding, or the source of a deleted mirror. It is not part of the binding's identity.
	Origin uint64
}

func (b Binding) String() string {
	return fmt.Sprintf("%v %q from %q %v on %v %v %q", b.Permission, b.Principal, b.Host, b.Operation, b.Pattern, b.Type, b.Name)
}

// Validate returns the reason why a binding cannot be stored.
func (b Binding) Validate() error {
	switch {
	case b.Type <= AnyResource || b.Type > User:
		return fmt.Errorf("an ACL cannot have the resource type %v", b.Type)
	case b.Pattern != Literal && b.Pattern != Prefixed:
		return fmt.Errorf("an ACL cannot have the pattern type %v: use literal or prefixed", b.Pattern)
	case b.Operation <= AnyOperation || b.Operation >= operationCount:
		return fmt.Errorf("an ACL cannot have the operation %v", b.Operation)
	case b.Permission != Allow && b.Permission != Deny:
		return fmt.Errorf("an ACL cannot have the permission %v: use allow or deny", b.Permission)
	case b.Name == "":
		return errors.New("the resource name of an ACL is empty")
	case max(len(b.Name), len(b.Principal), len(b.Host)) > MaxText:
		return fmt.Errorf("the resource name, principal and host of an ACL are limited to %d bytes each", MaxText)
	case !utf8.ValidString(b.Name) || !utf8.ValidString(b.Principal) || !utf8.ValidString(b.Host):
		return errors.New("the resource name, principal and host of an ACL must be UTF-8")
	case b.Type == Cluster && b.Name != ClusterName:
		return fmt.Errorf("the cluster resource is named %s, not %q", ClusterName, b.Name)
	case !strings.Contains(b.Principal, ":"):
		return fmt.Errorf("principal %q has no type: use %sname", b.Principal, UserPrefix)
	case b.Host == "":
		return errors.New("the host of an ACL is empty: use * for all hosts")
	case strings.Contains(b.Host, "/") && !parseHost(b.Host).IsValid():
		return fmt.Errorf("host %q is not a CIDR range", b.Host)
	}
	return nil
}

// Covers reports whether the binding's pattern includes a resource name.
func (b Binding) Covers(name string) bool {
	if b.Pattern == Prefixed {
		return strings.HasPrefix(name, b.Name)
	}
	return b.Name == name || b.Name == Wildcard
}

// decides reports whether the binding applies to an operation. An allowed operation implies describing; a denied one implies nothing.
func (b *Binding) decides(op Operation) bool {
	switch {
	case b.Operation == op || b.Operation == All:
		return true
	case b.Permission == Deny:
		return false
	case op == Describe:
		return b.Operation == Read || b.Operation == Write || b.Operation == Delete || b.Operation == Alter
	}
	return op == DescribeConfigs && b.Operation == AlterConfigs
}

// parseHost returns the addresses that a host denotes, or an invalid prefix.
func parseHost(host string) netip.Prefix {
	if host == Wildcard {
		return netip.Prefix{}
	}
	if address, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		address = plainAddress(address)
		return netip.PrefixFrom(address, address.BitLen())
	}
	prefix, _ := netip.ParsePrefix(host)
	if prefix.Addr().Is4In6() && prefix.Bits() >= 96 {
		return netip.PrefixFrom(prefix.Addr().Unmap(), prefix.Bits()-96)
	}
	return prefix
}

func plainAddress(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

// Filter selects bindings. A zero field matches everything, like the Any values.
type Filter struct {
	Type       ResourceType
	Pattern    PatternType
	Name       string
	Principal  string
	Host       string
	Operation  Operation
	Permission Permission
}

// String has the form of [Binding.String], with an empty text for any name, principal or host.
func (f Filter) String() string {
	return Binding{Type: f.Type, Pattern: f.Pattern, Name: f.Name, Principal: f.Principal, Host: f.Host, Operation: f.Operation,
		Permission: f.Permission}.String()
}

// Filter returns the filter that selects only b.
func (b Binding) Filter() Filter {
	return Filter{b.Type, b.Pattern, b.Name, b.Principal, b.Host, b.Operation, b.Permission}
}

// Validate returns an error for a value that is not defined.
func (f Filter) Validate() error {
	switch {
	case f.Type > User:
		return fmt.Errorf("a filter cannot have the resource type %v", f.Type)
	case f.Pattern > Prefixed:
		return fmt.Errorf("a filter cannot have the pattern type %v", f.Pattern)
	case f.Operation >= operationCount:
		return fmt.Errorf("a filter cannot have the operation %v", f.Operation)
	case f.Permission > Allow:
		return fmt.Errorf("a filter cannot have the permission %v", f.Permission)
	}
	return nil
}

// Matches reports whether the filter selects a binding. Texts are compared as they are, except for the name under [Match].
func (f Filter) Matches(b Binding) bool {
	switch {
	case f.Type > AnyResource && f.Type != b.Type, f.Pattern > Match && f.Pattern != b.Pattern,
		f.Operation > AnyOperation && f.Operation != b.Operation, f.Permission > AnyPermission && f.Permission != b.Permission,
		f.Principal != "" && f.Principal != b.Principal, f.Host != "" && f.Host != b.Host:
		return false
	case f.Name == "":
		return true
	case f.Pattern == Match:
		return b.Covers(f.Name)
	}
	return f.Name == b.Name
}
