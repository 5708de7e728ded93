package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/wire"
)

// ACL has the flags of kafka-acls.sh. Each combination of their values is one ACL, or one filter.
type ACL struct {
	AllowPrincipals, DenyPrincipals []string
	AllowHosts, DenyHosts           []string
	Operations                      []string
	Producer, Consumer              bool

	Topics, Groups, TransactionalIDs []string
	Cluster                          bool
	Pattern                          string
}

// Bindings returns the ACLs to add. It refuses one that could never match a request.
func (f *ACL) Bindings() (list []wire.ACL, _ error) {
	filters, err := f.Filters(acl.Literal)
	if err != nil {
		return nil, err
	}
	for _, filter := range filters {
		switch {
		case filter.Principal == "":
			return nil, errors.New("name a user with --allow-principal or --deny-principal")
		case filter.Type == 0:
			return nil, errors.New("name a resource with --topic, --group, --transactional-id or --cluster")
		case filter.Operation == 0:
			return nil, errors.New("name the operations with --operation, --producer or --consumer")
		}
		filter.Host = cmp.Or(filter.Host, acl.Wildcard)
		b, err := acl.ParseBinding(filter.Wire())
		if err := cmp.Or(err, b.Unmatchable()); err != nil {
			return nil, err
		}
		list = append(list, b.Wire())
	}
	return list, nil
}

// Filters returns each combination of the flags; a field that they do not name is zero. anyPermission are more principals, and pattern is
// the default for named resources.
func (f *ACL) Filters(pattern acl.PatternType, anyPermission ...string) (filters []acl.Filter, _ error) {
	// An empty value, as from an unset shell variable, would match everything.
	for _, value := range slices.Concat(f.AllowPrincipals, f.DenyPrincipals, anyPermission, f.Topics, f.Groups, f.TransactionalIDs) {
		if value == "" || !utf8.ValidString(value) {
			return nil, fmt.Errorf("a principal or resource name must be UTF-8 and not empty, got %q", value)
		}
	}
	for _, list := range [][]string{f.AllowHosts, f.DenyHosts, f.Operations} {
		if list != nil && len(list) == 0 || slices.Contains(list, "") {
			return nil, errors.New("a host or operation is empty")
		}
	}
	resources, err := f.resources(pattern)
	if err != nil {
		return nil, err
	}
	clients, err := f.clients(anyPermission)
	if err != nil {
		return nil, err
	}
	for _, filter := range resources {
		operations, err := f.operations(filter.Type)
		if err != nil {
			return nil, err
		}
		for _, c := range clients {
			for _, filter.Operation = range operations {
				filter.Principal = c.Principal
				filter.Host = c.Host
				filter.Permission = c.Permission
				filters = append(filters, filter)
			}
		}
	}
	return filters, nil
}

func (f *ACL) resources(pattern acl.PatternType) (resources []acl.Filter, err error) {
	var given acl.PatternType
	if f.Pattern != "" {
		if given, err = acl.ParsePatternType(f.Pattern); err != nil {
			return nil, err
		}
	}
	add := func(t acl.ResourceType, names []string) {
		for _, name := range names {
			resources = append(resources, acl.Filter{Type: t, Pattern: cmp.Or(given, pattern), Name: name})
		}
	}
	add(acl.Topic, f.Topics)
	add(acl.Group, f.Groups)
	add(acl.TransactionalID, f.TransactionalIDs)
	if f.Cluster {
		resources = append(resources, acl.Filter{Type: acl.Cluster, Pattern: acl.Literal, Name: acl.ClusterName})
	}
	if resources == nil {
		return []acl.Filter{{Pattern: given}}, nil
	}
	return resources, nil
}

// clients returns the combinations of principal, host and permission.
func (f *ACL) clients(anyPermission []string) (clients []acl.Filter, _ error) {
	if len(f.AllowHosts) > 0 && len(f.AllowPrincipals) == 0 || len(f.DenyHosts) > 0 && len(f.DenyPrincipals) == 0 {
		return nil, errors.New("--allow-host needs --allow-principal, and --deny-host needs --deny-principal")
	}
	add := func(permission acl.Permission, principals, hosts []string) {
		if len(hosts) == 0 {
			hosts = []string{""}
		}
		for _, principal := range principals {
			if !strings.Contains(principal, ":") {
				principal = acl.UserPrefix + principal
			}
			for _, host := range hosts {
				clients = append(clients, acl.Filter{Principal: principal, Host: strings.TrimSpace(host), Permission: permission})
			}
		}
	}
	add(acl.Allow, f.AllowPrincipals, f.AllowHosts)
	add(acl.Deny, f.DenyPrincipals, f.DenyHosts)
	add(0, anyPermission, nil)
	if clients == nil {
		return []acl.Filter{{}}, nil
	}
	return clients, nil
}

var (
	producerOperations = map[acl.ResourceType][]acl.Operation{
		acl.Topic: {acl.Write, acl.Describe, acl.Create}, acl.TransactionalID: {acl.Write, acl.Describe},
	}
	consumerOperations = map[acl.ResourceType][]acl.Operation{acl.Topic: {acl.Read, acl.Describe}, acl.Group: {acl.Read}}
)

func (f *ACL) operations(t acl.ResourceType) (operations []acl.Operation, _ error) {
	if f.Producer || f.Consumer {
		if f.Producer {
			operations = append(operations, producerOperations[t]...)
		}
		if f.Consumer {
			operations = append(operations, consumerOperations[t]...)
		}
		if operations == nil || len(f.Operations) > 0 {
			return nil, errors.New("--producer takes topics and transactional ids, --consumer takes topics and groups, " +
				"and neither takes --operation")
		}
	}
	for _, name := range f.Operations {
		op, err := acl.ParseOperation(strings.TrimSpace(name))
		if err != nil {
			return nil, err
		}
		operations = append(operations, op)
	}
	if operations == nil {
		return []acl.Operation{0}, nil
	}
	slices.Sort(operations)
	return slices.Compact(operations), nil
}
