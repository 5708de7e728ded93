package kafka

import (
	"bytes"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// aclError translates an error of admin's operations on ACLs.
func aclError(err error) error {
	switch {
	case errors.Is(err, command.ErrInvalidACL):
		return errorf(codeInvalidRequest, "%v", err)
	case errors.Is(err, command.ErrTooManyACLs):
		return errorf(codePolicyViolation, "%v", err)
	}
	return clusterError(err)
}

// decodeFilter converts the filter of a request, in which only null matches every text. matchable is false if a text is empty, which no
// binding's is.
func decodeFilter(f kmsg.DeleteACLsRequestFilter) (_ acl.Filter, matchable bool, _ error) {
	filter := acl.Filter{
		Type: acl.ResourceType(f.ResourceType), Pattern: acl.PatternType(f.ResourcePatternType), Name: stringOf(f.ResourceName),
		Principal: stringOf(f.Principal), Host: stringOf(f.Host),
		Operation: acl.Operation(f.Operation), Permission: acl.Permission(f.PermissionType),
	}
	if filter.Type == 0 || filter.Pattern == 0 || filter.Operation == 0 || filter.Permission == 0 {
		return filter, false, errorf(codeInvalidRequest, "the filter has an UNKNOWN value; ANY matches every value")
	}
	if err := filter.Validate(); err != nil {
		return filter, false, errorf(codeInvalidRequest, "%v", err)
	}
	empty := func(text *string) bool { return text != nil && *text == "" }
	return filter, !empty(f.ResourceName) && !empty(f.Principal) && !empty(f.Host), nil
}

// startDescribeACLs copies the tagged fields out of the request's buffer.
func (c *conn) startDescribeACLs(req *kmsg.DescribeACLsRequest) finisher {
	var copied kmsg.Tags
	req.UnknownTags.Each(func(tag uint32, field []byte) { copied.Set(tag, bytes.Clone(field)) })
	req.UnknownTags = copied
	return c.withAccess(func(access *broker.Access) kmsg.Response { return c.describeACLs(access, req) })
}

func (c *conn) describeACLs(access *broker.Access, req *kmsg.DescribeACLsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
	filter, matchable, invalid := decodeFilter(kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	})
	if !matchable {
		filter = acl.Filter{Type: acl.Cluster} // the user is authorized all the same, with a short list
	}
	bindings, err := c.g.cfg.Admin.Access.ListACLs(access, filter)
	if err = aclError(err); err == nil {
		err = invalid
	}
	if err == nil {
		err = addRevokedUsers(access.Catalog, req, resp)
	}
	if resp.ErrorCode, resp.ErrorMessage = describeError(err); err != nil || !matchable {
		return resp
	}
	for i, b := range bindings { // those of one resource pattern are adjacent
		if i == 0 || b.Type != bindings[i-1].Type || b.Pattern != bindings[i-1].Pattern || b.Name != bindings[i-1].Name {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern),
			})
		}
		last := &resp.Resources[len(resp.Resources)-1]
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: b.Principal, Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	return resp
}

// addRevokedUsers answers the field [metadata.RevokedUsersTag]. Whoever may list the ACLs may also list the users.
func addRevokedUsers(cat *metadata.Catalog, req *kmsg.DescribeACLsRequest, resp *kmsg.DescribeACLsResponse) (err error) {
	req.UnknownTags.Each(func(tag uint32, field []byte) {
		if tag != metadata.RevokedUsersTag {
			return
		}
		if known, malformed := metadata.DecodeUserNames(field); malformed != nil {
			err = errorf(codeInvalidRequest, "%v", malformed)
		} else {
			resp.UnknownTags.Set(tag, metadata.EncodeUserNames(cat.RevokedUsers(known)))
		}
	})
	return err
}

// createACLs rejects invalid bindings one by one, and creates the others in one change, whose result they share.
func (c *conn) createACLs(access *broker.Access, req *kmsg.CreateACLsRequest) kmsg.Response {
	var valid []acl.Binding
	invalid := make([]error, len(req.Creations))
	for i, asked := range req.Creations {
		b := acl.Binding{
			Type: acl.ResourceType(asked.ResourceType), Pattern: acl.PatternType(asked.ResourcePatternType), Name: asked.ResourceName,
			Principal: asked.Principal, Host: asked.Host,
			Operation: acl.Operation(asked.Operation), Permission: acl.Permission(asked.PermissionType),
		}
		if err := b.Validate(); err != nil {
			invalid[i] = errorf(codeInvalidRequest, "%v", err)
		} else {
			valid = append(valid, b)
		}
	}
	err := aclError(c.g.cfg.Admin.Access.CreateACLs(c.ctx, access, valid))
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	for i := range resp.Results {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = describeError(entryError(err, invalid[i]))
	}
	return resp
}

// entryError returns the error of one entry of a request. A refusal of the whole request hides that the entry is invalid.
func entryError(shared, invalid error) error {
	if code := codeOf(shared); invalid == nil || code == codeClusterAuthorizationFailed || code == codeSecurityDisabled {
		return shared
	}
	return invalid
}

// deleteACLs rejects invalid filters one by one, and applies the others in one change.
func (c *conn) deleteACLs(access *broker.Access, req *kmsg.DeleteACLsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	var filters []acl.Filter
	var results []*kmsg.DeleteACLsResponseResult // of the filters
	invalid := make([]error, len(req.Filters))
	for i, asked := range req.Filters {
		filter, matchable, err := decodeFilter(asked)
		if invalid[i] = err; matchable {
			filters, results = append(filters, filter), append(results, &resp.Results[i])
		}
	}
	deleted, err := c.g.cfg.Admin.Access.DeleteACLs(c.ctx, access, filters)
	err = aclError(err)
	for i := range resp.Results {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = describeError(entryError(err, invalid[i]))
	}
	for i, bindings := range deleted {
		for _, b := range bindings {
			results[i].MatchingACLs = append(results[i].MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern),
				Principal: b.Principal, Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
			})
		}
	}
	return resp
}
