package aclprobe

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// CreateACLs returns the request that creates bindings.
func CreateACLs(bindings ...acl.Binding) *kmsg.CreateACLsRequest {
	req := &kmsg.CreateACLsRequest{Version: 3}
	for _, b := range bindings {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern), ResourceName: b.Name,
			Principal: b.Principal, Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	return req
}

// DeleteACLs returns the request that deletes what the filters select.
func DeleteACLs(filters ...acl.Filter) *kmsg.DeleteACLsRequest {
	text := func(s string) *string {
		if s == "" {
			return nil
		}
		return &s
	}
	req := &kmsg.DeleteACLsRequest{Version: 3}
	for _, f := range filters {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(max(f.Type, acl.AnyResource)), ResourceName: text(f.Name),
			ResourcePatternType: kmsg.ACLResourcePatternType(max(f.Pattern, acl.AnyPattern)), Principal: text(f.Principal), Host: text(f.Host),
			Operation:      kmsg.ACLOperation(max(f.Operation, acl.AnyOperation)),
			PermissionType: kmsg.ACLPermissionType(max(f.Permission, acl.AnyPermission)),
		})
	}
	return req
}

// DescribeACLs returns the request that lists what a filter selects.
func DescribeACLs(filter acl.Filter) *kmsg.DescribeACLsRequest {
	f := DeleteACLs(filter).Filters[0]
	return &kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
		Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
	}
}

// Bindings returns the sorted descriptions of the bindings that a DescribeAcls or DeleteAcls response lists.
func Bindings(resp kmsg.Response) (all []string) {
	add := func(a kmsg.DeleteACLsResponseResultMatchingACL) {
		all = append(all, acl.Binding{
			Type: acl.ResourceType(a.ResourceType), Pattern: acl.PatternType(a.ResourcePatternType), Name: a.ResourceName,
			Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
		}.String())
	}
	switch resp := resp.(type) {
	case *kmsg.DescribeACLsResponse:
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				add(kmsg.DeleteACLsResponseResultMatchingACL{
					ResourceType: r.ResourceType, ResourcePatternType: r.ResourcePatternType, ResourceName: r.ResourceName,
					Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
				})
			}
		}
	case *kmsg.DeleteACLsResponse:
		for _, r := range resp.Results {
			for _, a := range r.MatchingACLs {
				add(a)
			}
		}
	}
	slices.Sort(all)
	return all
}
