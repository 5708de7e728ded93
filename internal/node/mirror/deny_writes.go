package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/protocol/command"
)

// A promotion can deny Write on its topics to these at the source.
const deniedPrincipal, deniedHost = "User:*", "*"

// checkACLsApply refuses a source that might store the deny without enforcing it.
func checkACLsApply(c *source.Client) error {
	iam, err := c.UsesIAM()
	if iam {
		err = errors.New("ACLs do not bind clients that use AWS IAM; omit --deny-writes, and revoke kafka-cluster:WriteData afterwards")
	}
	if err != nil {
		return command.Refusef(command.ErrMirrorSource, "cannot deny writes: %v", err)
	}
	return nil
}

// topicsToDeny returns the topics that lack the deny ACL. It refuses a topic without any ACL: with allow.everyone.if.no.acl.found, its
// first one would also deny all reads, including the mirror's.
func topicsToDeny(ctx context.Context, to kmsg.Requestor, topics []string) (missing []string, err error) {
	resp, err := (&kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}).RequestWith(ctx, to)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, command.Refusef(command.ErrMirrorSource, "cannot deny writes: the source has no authorizer; omit --deny-writes")
	}
	if err != nil {
		return nil, command.Refusef(command.ErrMirrorSource, "cannot deny writes: list the source's ACLs: %v", err)
	}
	for _, topic := range topics {
		protected, denied := inspectACLs(resp.Resources, topic)
		if !protected {
			return nil, command.Refusef(command.ErrMirrorSource,
				"cannot deny writes: topic %s has no ACL at the source, and its first one could also deny reads; allow its readers first", topic)
		}
		if !denied {
			missing = append(missing, topic)
		}
	}
	return missing, nil
}

func inspectACLs(resources []kmsg.DescribeACLsResponseResource, topic string) (protected, denied bool) {
	for _, r := range resources {
		prefixed := r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed
		if prefixed && !strings.HasPrefix(topic, r.ResourceName) || !prefixed && r.ResourceName != topic && r.ResourceName != "*" {
			continue
		}
		for _, a := range r.ACLs {
			protected = true
			denied = denied || a.Principal == deniedPrincipal && a.Host == deniedHost &&
				a.Operation == kmsg.ACLOperationWrite && a.PermissionType == kmsg.ACLPermissionTypeDeny
		}
	}
	return protected, denied
}

func denyWrites(ctx context.Context, to kmsg.Requestor, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	req := kmsg.NewPtrCreateACLsRequest()
	for _, topic := range topics {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: deniedPrincipal, Host: deniedHost, Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeDeny,
		})
	}
	resp, err := req.RequestWith(ctx, to)
	for i := 0; err == nil && i < len(resp.Results); i++ {
		err = kerr.ErrorForCode(resp.Results[i].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("deny writes at the source: %w", err)
	}
	return nil
}

// allowWrites undoes denyWrites.
func allowWrites(ctx context.Context, to kmsg.Requestor, topics []string) error {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, topic := range topics {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: new(deniedPrincipal), Host: new(deniedHost), Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeDeny,
		})
	}
	resp, err := req.RequestWith(ctx, to)
	for i := 0; err == nil && i < len(resp.Results); i++ {
		err = kerr.ErrorForCode(resp.Results[i].ErrorCode)
		for _, a := range resp.Results[i].MatchingACLs {
			err = cmp.Or(err, kerr.ErrorForCode(a.ErrorCode))
		}
	}
	if err == nil {
		return nil
	}
	// A login that may not delete ACLs has usually failed to create them.
	if missing, _ := topicsToDeny(ctx, to, topics); len(missing) == len(topics) {
		return nil
	}
	return fmt.Errorf("delete the ACLs that deny writes at the source: %w", err)
}
