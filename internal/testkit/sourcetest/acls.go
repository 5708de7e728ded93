package sourcetest

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ACL is a binding. The source has no logins, and enforces only a literal deny of Write on a topic for "User:*".
type ACL struct {
	Resource        kmsg.ACLResourceType
	Name            string
	Pattern         kmsg.ACLResourcePatternType
	Principal, Host string
	Operation       kmsg.ACLOperation
	Permission      kmsg.ACLPermissionType
}

// TopicACL returns a literal binding for all hosts.
func TopicACL(topic, principal string, operation kmsg.ACLOperation, permission kmsg.ACLPermissionType) ACL {
	return ACL{kmsg.ACLResourceTypeTopic, topic, kmsg.ACLResourcePatternTypeLiteral, principal, "*", operation, permission}
}

// SetACLs replaces all ACLs.
func (s *Source) SetACLs(acls ...ACL) { s.change(func() { s.acls = slices.Clone(acls) }) }

// DeniesWrites reports whether an ACL makes every Produce to a topic fail.
func (s *Source) DeniesWrites(topic string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deniesWrites(topic)
}

func (s *Source) deniesWrites(topic string) bool {
	return slices.Contains(s.acls, TopicACL(topic, "User:*", kmsg.ACLOperationWrite, kmsg.ACLPermissionTypeDeny))
}

// matches does not support the pattern type Match.
func (a ACL) matches(f *kmsg.DeleteACLsRequestFilter) bool {
	equal := func(filter *string, value string) bool { return filter == nil || *filter == value }
	return equal(f.ResourceName, a.Name) && equal(f.Principal, a.Principal) && equal(f.Host, a.Host) &&
		(f.ResourceType == kmsg.ACLResourceTypeAny || f.ResourceType == a.Resource) &&
		(f.ResourcePatternType == kmsg.ACLResourcePatternTypeAny || f.ResourcePatternType == a.Pattern) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == a.Operation) &&
		(f.PermissionType == kmsg.ACLPermissionTypeAny || f.PermissionType == a.Permission)
}

func (s *Source) describeACLs(_ int32, req *kmsg.DescribeACLsRequest, resp *kmsg.DescribeACLsResponse) {
	filter := &kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	}
	for _, a := range s.acls {
		if a.matches(filter) {
			entry := kmsg.DescribeACLsResponseResourceACL{Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission}
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: a.Resource, ResourceName: a.Name, ResourcePatternType: a.Pattern, ACLs: []kmsg.DescribeACLsResponseResourceACL{entry},
			})
		}
	}
}

func (s *Source) createACLs(_ int32, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for _, c := range req.Creations {
		a := ACL{c.ResourceType, c.ResourceName, c.ResourcePatternType, c.Principal, c.Host, c.Operation, c.PermissionType}
		if !slices.Contains(s.acls, a) {
			s.acls = append(s.acls, a)
		}
	}
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
}

func (s *Source) deleteACLs(_ int32, req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse) {
	for _, filter := range req.Filters {
		var result kmsg.DeleteACLsResponseResult
		s.acls = slices.DeleteFunc(s.acls, func(a ACL) bool {
			if !a.matches(&filter) {
				return false
			}
			result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: a.Resource, ResourceName: a.Name, ResourcePatternType: a.Pattern,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission,
			})
			return true
		})
		resp.Results = append(resp.Results, result)
	}
}
