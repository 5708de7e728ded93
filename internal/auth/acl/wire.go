package acl

import (
	"cmp"

	"github.com/whippetmq/whippet/wire"
)

// Wire returns the binding as Whippet's commands carry it.
func (b Binding) Wire() wire.ACL { return b.Filter().Wire() }

// Wire returns the filter as Whippet's commands carry it.
func (f Filter) Wire() wire.ACL {
	return wire.ACL{
		ResourceType: cmp.Or(f.Type, AnyResource).String(), PatternType: cmp.Or(f.Pattern, AnyPattern).String(), Name: f.Name,
		Principal: f.Principal, Host: f.Host,
		Operation: cmp.Or(f.Operation, AnyOperation).String(), Permission: cmp.Or(f.Permission, AnyPermission).String(),
	}
}

// ParseFilter is the inverse of [Filter.Wire]. An empty field matches everything.
func ParseFilter(a wire.ACL) (Filter, error) {
	f := Filter{Name: a.Name, Principal: a.Principal, Host: a.Host}
	var errs [4]error
	f.Type, errs[0] = ParseResourceType(cmp.Or(a.ResourceType, "ANY"))
	f.Pattern, errs[1] = ParsePatternType(cmp.Or(a.PatternType, "ANY"))
	f.Operation, errs[2] = ParseOperation(cmp.Or(a.Operation, "ANY"))
	f.Permission, errs[3] = ParsePermission(cmp.Or(a.Permission, "ANY"))
	return f, cmp.Or(errs[:]...)
}

// ParseBinding is the inverse of [Binding.Wire], and validates the binding.
func ParseBinding(a wire.ACL) (Binding, error) {
	f, err := ParseFilter(a)
	if err != nil {
		return Binding{}, err
	}
	b := Binding{
		Type: f.Type, Pattern: f.Pattern, Name: f.Name, Principal: f.Principal, Host: f.Host, Operation: f.Operation, Permission: f.Permission,
	}
	return b, b.Validate()
}

// SelectsAll reports whether the filter matches every binding.
func (f Filter) SelectsAll() bool {
	return f.Type <= AnyResource && f.Pattern <= Match && f.Operation <= AnyOperation && f.Permission <= AnyPermission &&
		f.Name == "" && f.Principal == "" && f.Host == ""
}
