package cli

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// aclFlags are those of kafka-acls.sh. Each combination of their values is one ACL, or one filter.
type aclFlags struct {
	AllowPrincipals []string `name:"allow-principal" sep:"none" placeholder:"USER" help:"User to allow, as NAME or User:NAME; * is every user. Repeatable, like hosts and resources."`
	DenyPrincipals  []string `name:"deny-principal" sep:"none" placeholder:"USER" help:"User to deny."`
	AllowHosts      []string `name:"allow-host" placeholder:"IP" help:"Address or CIDR range of the allowed users."`
	DenyHosts       []string `name:"deny-host" placeholder:"IP" help:"Address or CIDR range of the denied users."`
	Operations      []string `name:"operation" placeholder:"LIST" help:"all, read, write, create, delete, alter, describe, describe-configs, alter-configs or idempotent-write."`
	Producer        bool     `name:"producer" help:"The operations of a producer: write, describe and create on topics; write and describe on transactional ids."`
	Consumer        bool     `name:"consumer" help:"The operations of a consumer: read and describe on topics; read on groups."`

	Topics           []string `name:"topic" sep:"none" placeholder:"NAME" help:"Kafka name of a topic, or *."`
	Groups           []string `name:"group" sep:"none" placeholder:"NAME" help:"Name of a consumer group, or *."`
	TransactionalIDs []string `name:"transactional-id" sep:"none" placeholder:"ID" help:"Transactional id, or *."`
	Cluster          bool     `name:"cluster" help:"The cluster."`
	Pattern          string   `name:"resource-pattern-type" aliases:"pattern" placeholder:"TYPE" help:"literal or prefixed. To list and remove, also any, or match for every ACL that covers the name. Also --pattern."`
}

// filters returns each combination of the flags; a field that they do not name is zero. anyPermission are more principals, and pattern is
// the default for named resources.
func (f *aclFlags) filters(pattern acl.PatternType, anyPermission ...string) (filters []acl.Filter, _ error) {
	// An empty value, as from an unset shell variable, would match everything.
	for _, value := range slices.Concat(f.AllowPrincipals, f.DenyPrincipals, anyPermission, f.Topics, f.Groups, f.TransactionalIDs) {
		if value == "" || !utf8.ValidString(value) {
			return nil, badUsage("a principal or resource name must be UTF-8 and not empty, got %q", value)
		}
	}
	for _, list := range [][]string{f.AllowHosts, f.DenyHosts, f.Operations} {
		if list != nil && len(list) == 0 || slices.Contains(list, "") {
			return nil, badUsage("a host or operation is empty")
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
				filter.Principal, filter.Host, filter.Permission = c.Principal, c.Host, c.Permission
				filters = append(filters, filter)
			}
		}
	}
	return filters, nil
}

func (f *aclFlags) resources(pattern acl.PatternType) (resources []acl.Filter, err error) {
	var given acl.PatternType
	if f.Pattern != "" {
		if given, err = acl.ParsePatternType(f.Pattern); err != nil {
			return nil, badUsage("%v", err)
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
func (f *aclFlags) clients(anyPermission []string) (clients []acl.Filter, _ error) {
	if len(f.AllowHosts) > 0 && len(f.AllowPrincipals) == 0 || len(f.DenyHosts) > 0 && len(f.DenyPrincipals) == 0 {
		return nil, badUsage("--allow-host needs --allow-principal, and --deny-host needs --deny-principal")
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

func (f *aclFlags) operations(t acl.ResourceType) (operations []acl.Operation, _ error) {
	if f.Producer || f.Consumer {
		if f.Producer {
			operations = append(operations, producerOperations[t]...)
		}
		if f.Consumer {
			operations = append(operations, consumerOperations[t]...)
		}
		if operations == nil || len(f.Operations) > 0 {
			return nil, badUsage("--producer takes topics and transactional ids, --consumer takes topics and groups, and neither takes --operation")
		}
	}
	for _, name := range f.Operations {
		op, err := acl.ParseOperation(strings.TrimSpace(name))
		if err != nil {
			return nil, badUsage("%v", err)
		}
		operations = append(operations, op)
	}
	if operations == nil {
		return []acl.Operation{0}, nil
	}
	slices.Sort(operations)
	return slices.Compact(operations), nil
}
