package acl

import (
	"fmt"
	"slices"
	"strings"
)

// Unmatchable returns the reason why a valid binding can never decide a request, or nil. Such a deny protects nothing.
func (b Binding) Unmatchable() error {
	operations := b.Type.Operations()
	if b.Type == Cluster {
		operations = append(operations, Delete) // of any topic
	}
	kind, name, _ := strings.Cut(b.Principal, ":")
	switch {
	case kind+":" != UserPrefix && kind+":" != GroupPrefix || name == "":
		return fmt.Errorf("principal %q is no user or group: write %sNAME or %sNAME", b.Principal, UserPrefix, GroupPrefix)
	case b.Principal == GroupPrefix+Wildcard:
		return fmt.Errorf("principal %q matches nobody: name a group, or write %s* for everyone", b.Principal, UserPrefix)
	case b.Host != Wildcard && !parseHost(b.Host).IsValid():
		return fmt.Errorf("host %q is not an IP address, a CIDR range or *", b.Host)
	case operations == nil:
		return fmt.Errorf("there are no resources of the type %v", b.Type)
	case b.Operation != All && !slices.Contains(operations, b.Operation):
		return fmt.Errorf("%v is no operation on a %v: use ALL or one of %v", b.Operation, b.Type, operations)
	case b.Type == Topic && strings.Contains(b.Name, Wildcard) && (b.Name != Wildcard || b.Pattern == Prefixed):
		return fmt.Errorf("no topic name contains *: instead of %q, use a prefixed pattern without it, or the literal *", b.Name)
	case b.Type == Topic && b.Name != Wildcard:
		return CheckTopicName(b.Name)
	}
	return nil
}

// CheckTopicName returns an error if no topic's Kafka name can begin with name.
func CheckTopicName(name string) error {
	for _, r := range name {
		if ForbiddenInTopicName(r) {
			return fmt.Errorf("no topic name contains %q, as %q does: ACLs use Kafka names, such as shop.orders for the topic orders "+
				"of the stream shop", r, name)
		}
	}
	return nil
}

// ForbiddenInTopicName reports whether Kafka forbids a character in the name of a topic.
func ForbiddenInTopicName(r rune) bool {
	return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-')
}
