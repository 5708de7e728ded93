package acl

import (
	"fmt"
	"slices"
	"strings"
)

// ResourceType is the kind of resource that a binding covers. The values of this and the following types are Kafka's.
type ResourceType uint8

// Resource types. Bindings of DelegationToken and User are stored and never match.
const (
	AnyResource ResourceType = iota + 1 // in filters only
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// PatternType says how a binding's name is compared with a resource's.
type PatternType uint8

// Pattern types.
const (
	AnyPattern PatternType = iota + 1 // in filters only
	Match                             // in filters only: every binding that covers the name
	Literal
	Prefixed
)

// Operation is what a principal does to a resource.
type Operation uint8

// Operations.
const (
	AnyOperation Operation = iota + 1 // in filters only
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit

	operationCount
)

// Permission says whether a binding allows or denies.
type Permission uint8

// Permissions.
const (
	AnyPermission Permission = iota + 1 // in filters only
	Deny
	Allow
)

// The names that Kafka's tools print, by value minus one.
var (
	resourceNames  = []string{"ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"}
	patternNames   = []string{"ANY", "MATCH", "LITERAL", "PREFIXED"}
	operationNames = []string{"ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS",
		"ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT"}
	permissionNames = []string{"ANY", "DENY", "ALLOW"}
)

func (t ResourceType) String() string { return nameOf(resourceNames, t) }
func (p PatternType) String() string  { return nameOf(patternNames, p) }
func (o Operation) String() string    { return nameOf(operationNames, o) }
func (p Permission) String() string   { return nameOf(permissionNames, p) }

// ParseResourceType parses a name. Like the other parsers, it ignores case, underscores and hyphens, and accepts "any".
func ParseResourceType(s string) (ResourceType, error) {
	return parse[ResourceType]("resource type", resourceNames, s)
}

// ParsePatternType parses a name.
func ParsePatternType(s string) (PatternType, error) {
	return parse[PatternType]("pattern type", patternNames, s)
}

// ParseOperation parses a name.
func ParseOperation(s string) (Operation, error) {
	return parse[Operation]("operation", operationNames, s)
}

// ParsePermission parses a name.
func ParsePermission(s string) (Permission, error) {
	return parse[Permission]("permission", permissionNames, s)
}

func nameOf[T ~uint8](names []string, v T) string {
	if v == 0 || int(v) > len(names) {
		return fmt.Sprintf("UNKNOWN(%d)", uint8(v))
	}
	return names[v-1]
}

var separators = strings.NewReplacer("_", "", "-", "")

func parse[T ~uint8](what string, names []string, s string) (T, error) {
	plain := separators.Replace(s)
	at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(separators.Replace(name), plain) })
	if at < 0 {
		return 0, fmt.Errorf("unknown %s %q: use one of %s", what, s, strings.ToLower(strings.Join(names[1:], ", ")))
	}
	return T(at + 1), nil
}

// Operations lists the operations that apply to a resource type, which are those that Kafka reports as authorized operations.
func (t ResourceType) Operations() []Operation {
	switch t {
	case Topic:
		return []Operation{Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs}
	case Group:
		return []Operation{Read, Delete, Describe, DescribeConfigs, AlterConfigs}
	case Cluster:
		return []Operation{Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite}
	case TransactionalID:
		return []Operation{Write, Describe, TwoPhaseCommit}
	}
	return nil
}
